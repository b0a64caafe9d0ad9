// What the cluster knows about a gid that has no transaction.

import { expect, it } from 'vitest';
import { readAbsence } from '../../../../src/engine/queries/absence.ts';
import { addRestorePoint, type StateReader } from '../../../../src/engine/state/index.ts';
import { bareInput, DEFAULTS, Replica } from '../machine/fixtures.ts';

const TOKEN = 'A'.repeat(22);

function absenceOf({ state, nowMs }: Replica, gid: string) {
  const reader: StateReader = {
    get: async (key) => state.get(key),
    range: async (range) => state.keys(range).map((key) => [key, state.get(key)!] as const),
  };
  return readAbsence(reader, gid, nowMs);
}

function prepareStart(node: Replica, attempt: string, gid: string): void {
  const transaction = bareInput(attempt, { type: 'msg', queryPrepared: 'http://shop/check' });
  const start = bareInput(gid, { type: 'workflow', queryPrepared: 'http://shop/callback' });
  expect(node.operate({ kind: 'prepareStart', transaction, start, defaults: DEFAULTS }).kind).toBe(
    'success',
  );
}

it('PT5: finds the unfinished starts of the gid, also of a long one, and no others', async () => {
  const node = new Replica();
  const stem = 'x'.repeat(96);
  prepareStart(node, `${stem}.${TOKEN}`, `${stem}1`);
  prepareStart(node, `g.${TOKEN}`, 'g');
  const found = async (gid: string) => (await absenceOf(node, gid)).starts.length;
  expect(await Promise.all(['g', 'h', `${stem}1`, `${stem}2`].map(found))).toEqual([1, 0, 1, 0]);
  node.operate({ kind: 'abort', gid: `g.${TOKEN}`, type: 'msg', rollbackReason: '' });
  expect(await found('g')).toBe(0);
});

it("a start's check-back can be made due before its timeout", () => {
  const node = new Replica();
  prepareStart(node, `g.${TOKEN}`, 'g');
  node.nowMs += 1_000;
  node.operate({ kind: 'resetNextCronTime', gids: [`g.${TOKEN}`], mustExist: true });
  expect(node.get(`g.${TOKEN}`).state.branches[0]?.retryAtMs).toBe(node.nowMs);
});

it("OM4: a restore's gap lasts from the backup to the end of the quarantine", async () => {
  const node = new Replica();
  expect((await absenceOf(node, 'g')).restoreGaps).toEqual([]);
  addRestorePoint(node.state, {
    clusterId: 'old',
    index: 1,
    timeMs: node.nowMs,
    isQuarantined: true,
  });
  node.nowMs += 5_000;
  expect((await absenceOf(node, 'g')).restoreGaps).toEqual([{ beganAgoMs: 5_000, endedAgoMs: 0 }]);
  node.operate({ kind: 'releaseQuarantine' });
  node.nowMs += 2_000;
  expect((await absenceOf(node, 'g')).restoreGaps).toEqual([
    { beganAgoMs: 7_000, endedAgoMs: 2_000 },
  ]);
});
