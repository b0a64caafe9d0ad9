import { describe, expect, it } from 'vitest';
import { Pacing } from '../../../../src/server/http/pacing.ts';

const PIECE_MS = 3;

function work(): void {
  const endMs = performance.now() + PIECE_MS;
  while (performance.now() < endMs);
}

async function makeAnswer(pieces: number, done: (piece: number) => void): Promise<void> {
  const pacing = new Pacing();
  for (let piece = 0; piece < pieces; piece += 1) {
    if (piece > 0) await pacing.breathe();
    work();
    done(piece);
  }
}

describe('pacing', () => {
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
    const pacing = new Pacing();
    for (let piece = 0; piece < 20; piece += 1) {
      const endMs = performance.now() + 3;
      while (performance.now() < endMs);
      await pacing.breathe();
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
