import { describe, expect, it } from 'vitest';
import { type Pace, REQUEST_PACE, TimeSlice } from '../../../src/base/time-slice.ts';
import { ManualClock } from '../../support/scheduler-clock.ts';

const PIECE_MS = 3;

async function makeAnswer(
  clock: ManualClock,
  pieces: number,
  done: (piece: number) => void,
): Promise<void> {
  const timeSlice = new TimeSlice(clock, REQUEST_PACE);
  for (let piece = 0; piece < pieces; piece += 1) {
    if (piece > 0) await timeSlice.yieldIfOver();
    clock.nowMs += PIECE_MS;
    done(piece);
  }
}

describe('time slices of requests', () => {
  it('lets one of many large answers go on in each turn of the event loop, that with the fewest first', async () => {
    const clock = new ManualClock();
    const turns: string[][] = [[]];
    for (const name of ['a', 'b', 'c'])
      void makeAnswer(clock, 4, (piece) => turns.at(-1)?.push(`${name}${piece}`));
    while (clock.timerCount > 0) {
      turns.push([]);
      await clock.advance(1);
    }
    const [first = [], ...others] = turns;
    // The beginning of each waits for nobody: most answers are no longer.
    expect(first).toEqual(['a0', 'b0', 'c0']);
    expect(others.filter((turn) => turn.length > 1)).toEqual([]);
    expect(others.flat()).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'c2', 'a3', 'b3', 'c3']);
  });

  it('leaves others 8 ms after each slice of its own', async () => {
    const clock = new ManualClock();
    const endsMs: number[] = [];
    void makeAnswer(clock, 4, () => endsMs.push(clock.nowMs));
    await clock.advance(1_000);
    expect(endsMs.slice(1).map((endMs, at) => endMs - PIECE_MS - endsMs[at]!)).toEqual([8, 8, 8]);
  });

  it('lets short answers pass long ones that were begun before', async () => {
    const clock = new ManualClock();
    const ended: string[] = [];
    let pieceCount = 0;
    const begin = (name: string, pieces: number): void =>
      void makeAnswer(clock, pieces, () => (pieceCount += 1)).then(() => ended.push(name));
    begin('long', 20);
    while (pieceCount < 8) await clock.advance(1);
    begin('longer', 20);
    begin('short', 4);
    await clock.advance(1_000);
    expect(ended).toEqual(['short', 'long', 'longer']);
  });
});

describe('the budget of a node', () => {
  const TASK = { workMs: 4, pauseMs: 4 };

  /** Which scans get a slice within 400 ms, if each uses all of its slices. */
  async function slicesOf(paces: Record<string, Pace>): Promise<string> {
    const clock = new ManualClock();
    let slices = '';
    const scan = async (name: string, pace: Pace): Promise<never> => {
      const timeSlice = new TimeSlice(clock, pace);
      for (;;) {
        await new Promise<void>((done) => clock.after(pace.workMs, done));
        await timeSlice.yieldIfOver();
        slices += name;
      }
    };
    for (const [name, pace] of Object.entries(paces)) void scan(name, pace);
    await clock.advance(400);
    return slices;
  }

  it('is shared: three tasks together get as many slices as one', async () => {
    const [one, three] = [
      await slicesOf({ a: TASK }),
      await slicesOf({ a: TASK, b: TASK, c: TASK }),
    ];
    expect(one).toHaveLength(50);
    expect(three).toBe('abc'.repeat(17).slice(0, 50));
  });

  it('alternates between requests and tasks', async () => {
    const slices = await slicesOf({ r: REQUEST_PACE, s: REQUEST_PACE, t: TASK });
    expect(slices).toMatch(/^([rs]t){20,}[rs]?$/);
  });
});
