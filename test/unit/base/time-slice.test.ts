import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../src/base/system.ts';
import { type Pace, REQUEST_PACE, TimeSlice } from '../../../src/base/time-slice.ts';
import { ManualClock } from '../../helpers/manual-clock.ts';

const PIECE_MS = 3;

function work(): void {
  const endMs = performance.now() + PIECE_MS;
  while (performance.now() < endMs);
}

async function makeAnswer(pieces: number, done: (piece: number) => void): Promise<void> {
  const timeSlice = new TimeSlice(systemClock, REQUEST_PACE);
  for (let piece = 0; piece < pieces; piece += 1) {
    if (piece > 0) await timeSlice.yieldIfOver();
    work();
    done(piece);
  }
}

describe('time slices of requests', () => {
  it('lets one of many large answers go on in each turn of the event loop, that with the fewest first', async () => {
    const turns: string[][] = [[]];
    let isRunning = true;
    const nextTurn = (): void => {
      turns.push([]);
      if (isRunning) setImmediate(nextTurn);
    };
    setImmediate(nextTurn);
    const answers = ['a', 'b', 'c'].map((name) =>
      makeAnswer(4, (piece) => turns.at(-1)?.push(`${name}${piece}`)),
    );
    await Promise.all(answers);
    isRunning = false;
    const [first = [], ...others] = turns;
    // The beginning of each waits for nobody: most answers are no longer.
    expect(first).toEqual(['a0', 'b0', 'c0']);
    expect(others.filter((turn) => turn.length > 1)).toEqual([]);
    expect(others.flat()).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'c2', 'a3', 'b3', 'c3']);
  });

  it('leaves others many turns after each of its own', async () => {
    let [turns, isRunning] = [0, true];
    const nextTurn = (): void => {
      turns += 1;
      if (isRunning) setImmediate(nextTurn);
    };
    setImmediate(nextTurn);
    const timeSlice = new TimeSlice(systemClock, REQUEST_PACE);
    for (let piece = 0; piece < 20; piece += 1) {
      const endMs = performance.now() + 3;
      while (performance.now() < endMs);
      await timeSlice.yieldIfOver();
    }
    isRunning = false;
    expect(turns).toBeGreaterThan(200);
  });

  it('lets short answers pass long ones that were begun before', async () => {
    const ended: string[] = [];
    const make = async (name: string, pieces: number): Promise<void> => {
      await makeAnswer(pieces, () => undefined);
      ended.push(name);
    };
    let pieces = 0;
    const long = makeAnswer(20, () => (pieces += 1)).then(() => ended.push('long'));
    while (pieces < 8) await new Promise(setImmediate);
    await Promise.all([long, make('longer', 20), make('short', 4)]);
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
