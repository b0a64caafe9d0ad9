import { describe, expect, it } from 'vitest';
import { LogPin, type LogReading } from '../../../../src/raft/node/log-pin.ts';

const LIMITS = { pinBytesMax: 1_000, snapshotStallMsMax: 500 };

/** Every entry has ten bytes. */
function logAt(appliedIndex: number, nowMs = 0): LogReading {
  return { appliedIndex, totalBytes: 10 * appliedIndex, nowMs };
}

describe('the log that is kept for the receiver of a snapshot', () => {
  it('LP1: has a bound that grows with the snapshot', () => {
    const pin = new LogPin(logAt(10), LIMITS);
    pin.chunkSent(2_000);
    expect(pin.advance(0, logAt(510))).toBe(true);
    expect(pin.advance(0, logAt(511))).toBe(false);
  });

  it('LP2: stays while the receiver gains slowly, however much is written, until it has caught up', () => {
    const pin = new LogPin(logAt(10), LIMITS);
    for (let index = 20; index <= 80; index += 10) pin.advance(0, logAt(index));
    pin.snapshotSent(0);
    for (let step = 1; step <= 70; step += 1) {
      const matchIndex = 10 + 11 * step;
      expect(pin.advance(matchIndex, logAt(80 + 10 * step, 100 * step))).toBe(step < 70);
      if (step < 70) expect(pin.index).toBe(matchIndex);
    }
  });

  it('LP3: is given up when the receiver confirms nothing, but not while the snapshot is on its way', () => {
    const pin = new LogPin(logAt(10), LIMITS);
    expect(pin.advance(0, logAt(20, 9_000))).toBe(true);
    pin.snapshotSent(9_000);
    expect(pin.advance(0, logAt(20, 9_500))).toBe(true);
    expect(pin.advance(0, logAt(20, 9_501))).toBe(false);
  });
});
