// How much may be in flight: new work is refused at the bound, progress has a tenth more room (P8).

import { describe, expect, it } from 'vitest';
import { ConcurrencyLimit } from '../../../../src/server/http/pacing.ts';
import { Admission, OverloadedError } from '../../../../src/server/listener/admission.ts';

function admission(): Admission {
  return new Admission({ inflightRequestsMax: 10, inflightBytesMax: 1000 });
}

describe('admission', () => {
  it('P8: requests: progress is taken where new work is refused, and is bounded too', () => {
    const door = admission();
    for (let count = 0; count < 10; count += 1) expect(door.enter('admission')).toBe(true);
    expect([door.isOverloaded, door.enter('admission')]).toEqual([false, false]);
    expect([door.enter('progress'), door.isOverloaded]).toEqual([true, true]);
    expect(door.enter('progress')).toBe(false);
    door.leave();
    expect([door.isOverloaded, door.enter('admission'), door.requests]).toEqual([false, false, 10]);
  });

  it('P8: bytes: likewise', () => {
    const door = admission();
    expect(door.tryReserveBytes(1000, 'admission')).toBe(true);
    expect([door.isOverloaded, door.tryReserveBytes(1, 'admission')]).toEqual([false, false]);
    expect([door.tryReserveBytes(100, 'progress'), door.isOverloaded]).toEqual([true, true]);
    expect(door.tryReserveBytes(1, 'progress')).toBe(false);
    door.releaseBytes(600);
    expect([door.isOverloaded, door.tryReserveBytes(500, 'admission'), door.bytes]).toEqual([
      false,
      true,
      1000,
    ]);
  });

  it('P8: large bodies and answers leave room for small ones', () => {
    const mib = 1024 * 1024;
    const door = new Admission({ inflightRequestsMax: 10, inflightBytesMax: 16 * mib });
    const many = Array.from({ length: 10 }, () => door.tryReserveBytes(2 * mib, 'admission'));
    expect(many.filter((isTaken) => isTaken)).toHaveLength(6);
    expect(door.tryReserveBytes(1_000, 'admission')).toBe(true);
    // A body arrives in pieces: it is as large as all of them together.
    expect(door.tryReserveBytes(50_000, 'admission', 0)).toBe(true);
    expect(door.tryReserveBytes(50_000, 'admission', 50_000)).toBe(false);
  });

  it('P8: the longest body has room while nobody else holds any', () => {
    const door = new Admission({ inflightRequestsMax: 10, inflightBytesMax: 1_000_000 });
    expect(door.tryReserveBytes(900_000, 'admission')).toBe(true);
    expect(door.tryReserveBytes(100_000, 'admission', 900_000)).toBe(true);
  });
});

describe('requests that are much work', () => {
  const here = { isGone: () => false };

  it('P8: are served a few at a time, in their order, and refused when too many wait', async () => {
    const lists = new ConcurrencyLimit({ concurrencyMax: 2, waitingMax: 3 });
    const begun: number[] = [];
    const ends: (() => void)[] = [];
    const answers = [0, 1, 2, 3, 4].map((number) =>
      lists.serve(here, async () => {
        begun.push(number);
        await new Promise<void>((end) => ends.push(end));
        return number;
      }),
    );
    const refused = lists.serve(here, () => Promise.resolve());
    await expect(refused).rejects.toThrow(OverloadedError);
    await expect(refused).rejects.toThrow('too many requests of this kind are queued on this node');
    expect(begun).toEqual([0, 1]);
    for (const number of [0, 1, 2, 3, 4]) {
      ends[number]?.();
      expect(await answers[number]).toBe(number);
      await Promise.resolve();
    }
    expect(begun).toEqual([0, 1, 2, 3, 4]);
    expect(await lists.serve(here, () => Promise.resolve('again'))).toBe('again');
  });

  it('P8: are left out when their client has gone, or failed, and the next one is served', async () => {
    const lists = new ConcurrencyLimit({ concurrencyMax: 1, waitingMax: 9 });
    const failing = lists.serve(here, () => Promise.reject(new Error('failed')));
    let isServed = false;
    const gone = lists.serve({ isGone: () => true }, () => {
      isServed = true;
      return Promise.resolve();
    });
    const next = lists.serve(here, () => Promise.resolve('next'));
    await expect(failing).rejects.toThrow('failed');
    await expect(gone).rejects.toThrow(OverloadedError);
    expect([await next, isServed]).toEqual(['next', false]);
  });
});
