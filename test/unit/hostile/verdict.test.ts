import { describe, expect, it } from 'vitest';
import type { Observation } from '../../cluster/hostile-requests/lib/protocol.ts';
import { violations } from '../../cluster/hostile-requests/lib/verdict.ts';

const BOUNDS = { waitMsMax: 1_000, memoryMiBMax: 500, quietMs: 50 };
const CALM: Observation = {
  requests: 100,
  p99Ms: 40,
  longest: { ms: 1_050, what: 'query to node 2', fromMs: 0 },
  refusals: {},
  machineMs: 20,
  nodes: [{ id: 1, peakMiB: 500, turnMs: 30 }],
  elections: 0,
};

function found(change: Partial<Observation>, more: { dead?: number[]; unsettled?: string[] } = {}) {
  const { dead = [], unsettled = [] } = more;
  return violations({ observation: { ...CALM, ...change }, dead, unsettled }, BOUNDS);
}

describe('the verdict on a hostile case', () => {
  it('finds nothing where everything is just within its bounds', () => {
    expect(found({})).toEqual([]);
  });

  it('names the request that waited too long, and what it was allowed', () => {
    const longest = { ms: 1_100, what: 'query to node 2', fromMs: 0 };
    expect(found({ longest })).toEqual(['query to node 2 waited 1100 ms, allowed were 1050 ms']);
  });

  it('grants a wait twice what the machine itself was late', () => {
    const longest = { ms: 1_900, what: 'query to node 2', fromMs: 0 };
    expect(found({ longest, machineMs: 450 })).toEqual([]);
    expect(found({ longest, machineMs: 440 })).toHaveLength(1);
  });

  it('finds a node that died, and one that holds too much', () => {
    const nodes = [{ id: 1, peakMiB: 501, turnMs: 30 }];
    expect(found({ nodes }, { dead: [3] })).toEqual(['node 3 died', 'node 1 held 501 MiB']);
  });

  it('finds an election, unless the machine stood still as long as followers wait', () => {
    expect(found({ elections: 1 })).toEqual(['elections: 1']);
    expect(found({ elections: 1, machineMs: 800 })).toEqual([]);
  });

  it('finds honest transactions that were answered wrongly, and what did not come to rest', () => {
    const refusals = { '503 OVERLOADED': 3, 'wrong answer {}': 1 };
    expect(found({ refusals }, { unsettled: ['node 2 is at ease: not within 9 ms'] })).toEqual([
      'wrong answer {}',
      'node 2 is at ease: not within 9 ms',
    ]);
  });
});
