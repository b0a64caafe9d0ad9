// The comparison of workflows notices a system that cheats, and its table compares like with like.

import { describe, expect, it } from 'vitest';
import { Driver, type SignalTime } from '../../../bench/workflows/driver.ts';
import type { StartOrder } from '../../../bench/workflows/orders.ts';
import { linesOfCode, type Measurement, resultTable } from '../../../bench/workflows/table.ts';

type Cheat = 'charges twice' | 'never releases' | 'returns another payment';

/** A system in memory, which takes orders until the driver has sent every kind. */
async function drive(signal: SignalTime, cheat?: Cheat) {
  const driver = new Driver();
  const events: string[] = [];
  const start: StartOrder = async ({ id, card }) => {
    setImmediate(() => {
      events.push('reserve');
      driver.called('reserve', id);
    });
    let approved = false;
    return {
      signal: async (approval) => {
        events.push('signal');
        approved = approval.approved;
      },
      result: async () => {
        await new Promise(setImmediate);
        if (approved) driver.called('charge', id);
        if (approved && cheat === 'charges twice') driver.called('charge', id);
        const isPaid = approved && card === 'valid';
        if (isPaid) return { paymentId: cheat === 'returns another payment' ? 'x' : `pay-${id}` };
        if (cheat !== 'never releases') driver.called('release', id);
        return undefined;
      },
    };
  };
  const mistakes: string[] = [];
  let firstEvents: string[] = [];
  for (let workflows = 0; workflows < 20; ) {
    const driven = await driver.run(start, { signal, clients: 20, startingMs: 5 });
    mistakes.push(...driven.mistakes);
    workflows += driven.workflows;
    if (firstEvents.length === 0) firstEvents = [...events];
  }
  return { mistakes, events: firstEvents };
}

describe('the driver', () => {
  it('signals before the reservation, or after all of them', async () => {
    const [early, late] = [await drive('at once'), await drive('asleep')];
    expect([early.mistakes, late.mistakes]).toEqual([[], []]);
    expect(early.events[0]).toBe('signal');
    expect(late.events.lastIndexOf('reserve')).toBe(late.events.indexOf('signal') - 1);
  });

  it.each<Cheat>(['charges twice', 'never releases', 'returns another payment'])(
    'notices a system that %s',
    async (cheat) => {
      expect((await drive('at once', cheat)).mistakes).not.toEqual([]);
    },
  );
});

it('lines of code leave out comments, blank lines and imports', () => {
  expect(linesOfCode("// a\nimport a from 'a';\n\n/**\n * b\n */\nf(\n  1, // c\n);\n")).toBe(3);
});

it('a ratio compares the same round, nodes and time of the signal, under load', () => {
  const measured = (system: string, round: number, perSecond: number, more = {}): Measurement => ({
    ...{ system, round, perSecond, nodes: 1, signal: 'asleep', clients: 64, workflows: 1 },
    ...{ p50Ms: 1, p99Ms: 1, serverMicros: 1, applicationMicros: 1, mistakes: [], ...more },
  });
  const table = resultTable([
    measured('Assent', 1, 7, { clients: 1 }),
    measured('Assent', 1, 9_000, { nodes: 3 }),
    measured('Assent', 1, 9_000, { signal: 'at once' }),
    measured('Assent', 1, 200),
    measured('Assent', 2, 1_200),
    measured('Restate', 1, 100),
    measured('Restate', 2, 300),
  ]);
  expect(table).toContain('| 1 | asleep | Restate | 64 | 200 (100–300) | × 3.00 (2.00–4.00) |');
});
