// P8 for a command that deletes expired transactions: it reads about two MiB, and repeating it deletes them all.

import { expect, vi } from 'vitest';
import { bareInput, DAY_MS, type Replica } from '../machine/fixtures.ts';

const MIB = 2 ** 20;

export function expectBoundedPurge(
  replica: Replica,
  commandFor: (replica: Replica, gids: readonly string[]) => () => unknown,
): void {
  const gids = Array.from({ length: 12 }, (_, at) => `w${at}`);
  const customData = JSON.stringify({ name: 'large', data: 'x'.repeat(MIB) });
  for (const gid of gids) {
    replica.prepare(
      bareInput(gid, { type: 'workflow', customData, queryPrepared: 'http://a/resume' }),
    );
    replica.operate({ kind: 'forceStop', gid, by: 'test', reason: '' });
  }
  const left = () => gids.filter((gid) => replica.find(gid) !== undefined);
  expect(left()).toEqual(gids);
  replica.nowMs += 30 * DAY_MS;
  const run = commandFor(replica, gids);
  const get = vi.spyOn(replica.state, 'get');
  run();
  const readBytes = get.mock.results.reduce(
    (sum, { value }) => sum + ((value as Uint8Array | undefined)?.length ?? 0),
    0,
  );
  expect(readBytes).toBeLessThan(3 * MIB);
  for (let count = 0; count < 5; count += 1) run();
  expect(left()).toEqual([]);
}
