// The order of an erasure, on a family of three runs with children and grandchildren.

import { describe, expect, it } from 'vitest';
import { gidOfRun, type Transaction } from '../../../../src/engine/transaction/index.ts';
import { planErasure } from '../../../../src/features/erasure/plan.ts';

function member(gid: string, lineage: object, children: readonly string[] = []) {
  const branches = children.map((child) => ({ details: { child } }));
  const state = { gid, type: 'workflow', status: 'succeed', createTimeMs: 1, lineage, branches };
  return [gid, { state, definition: { options: {} } } as unknown as Transaction] as const;
}

const childOf = (gid: string, depth: number) => ({ parent: { gid, depth } });
const FAMILY = new Map([
  member('root', { generation: 3 }, ['c3']),
  ...[1, 2].map((run) => member(gidOfRun('root', run), { runOf: 'root' }, [`c${run}`])),
  ...[1, 2, 3].flatMap((run) => [
    member(`c${run}`, childOf('root', 1), [`g${run}a`, `g${run}b`]),
    member(`g${run}a`, childOf(`c${run}`, 2)),
    member(`g${run}b`, childOf(`c${run}`, 2)),
  ]),
]);

async function planned(left: ReadonlyMap<string, Transaction>, gid: string): Promise<string[]> {
  const reads = {
    transaction: (one: string) => Promise.resolve(left.get(one)),
    isErased: (one: string) => !left.has(one),
  };
  async function* found(): AsyncGenerator<Transaction> {
    const transaction = await reads.transaction(gid);
    if (transaction !== undefined) yield transaction;
  }
  const { families } = await planErasure(reads, found(), false);
  return families.flatMap(({ members }) => members.map(([one]) => one));
}

it.each([...FAMILY.keys()])(
  'EA3: a repeat by %s finds the rest, wherever it has stopped',
  async (gid) => {
    const order = await planned(FAMILY, gid);
    expect([...order].sort()).toEqual([...FAMILY.keys()].sort());
    for (let count = 1; count < order.length; count++) {
      const left = new Map([...FAMILY].filter(([one]) => order.indexOf(one) >= count));
      expect((await planned(left, gid)).sort(), `after ${count}`).toEqual([...left.keys()].sort());
    }
  },
);

describe('the restarts of a workflow, which have its input,', () => {
  const gids = ['g', 'g~restart-1', 'g~restart-2'];
  const chain = (lastStatus: string) =>
    new Map(
      gids.map((gid, at) => {
        const [, { state }] = member(gid, { isRestarted: at < 2 || undefined });
        const definition = {
          type: 'workflow',
          kind: 'typedWorkflow',
          branches: [],
          options: { extensions: at === 0 ? {} : { restartOf: 'g' } },
        };
        const ended = { ...state, status: at < 2 ? 'failed' : lastStatus, rollbackReason: '' };
        return [gid, { definition, state: ended } as unknown as Transaction] as const;
      }),
    );

  it.each(gids)(
    'are erased together by %s, without force, once the last has ended',
    async (gid) => {
      const order = await planned(chain('succeed'), gid);
      expect([order.toSorted(), order.at(-1)]).toEqual([gids, gid]);
      expect(await planned(chain('prepared'), gid)).toEqual([]);
    },
  );
});

it.each([
  ['succeed', 5_000],
  ['submitted', 0],
])(
  'of a large family whose last child has the status %s, %i are planned',
  async (status, count) => {
    const gids = Array.from({ length: 6_000 }, (_, at) => `c${at}`);
    const children = gids.map((gid) => member(gid, childOf('root', 1)));
    Object.assign(children.at(-1)![1].state, { status });
    expect(await planned(new Map([member('root', {}, gids), ...children]), 'root')).toHaveLength(
      count,
    );
  },
);
