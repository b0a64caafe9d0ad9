// Data that are no longer what the node wrote.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Level } from 'level';
import { expect, it } from 'vitest';
import { restOfKind } from '../../../src/engine/state/index.ts';
import { appendChecksum, toBytes } from '../../../src/engine/store/layout.ts';
import { flipBit, stateDirectory, usedSegments } from '../../cluster/chaos/lib/surgery.ts';
import { prelude, Site } from './site.ts';

/** Replaces the definition of a transaction, in the first range that a leader compares after its start. */
async function overwrite(data: string, valueFor: (key: Uint8Array) => Uint8Array): Promise<void> {
  const state = new Level<Uint8Array, Uint8Array>(stateDirectory(data), {
    keyEncoding: 'view',
    valueEncoding: 'view',
  });
  const { gte, lt } = restOfKind('');
  const [key] = await state.keys({ gte: toBytes(gte), lt: toBytes(lt), limit: 1 }).all();
  await state.put(key!, valueFor(key!));
  await state.close();
}

const NO_SPACE_FOR_MERGES = prelude(`
  import { promises } from 'node:fs';
  const { statfs } = promises;
  promises.statfs = async (path) => ({ ...(await statfs(path)), ...(/state-/.test(path) && { bavail: 0 }) });
`);

const NONSENSE = Buffer.from('nonsense');

it('a damaged state, states that differ and a damaged log raise alerts', async () => {
  const site = await Site.create(3);
  const { cluster } = site;
  await site.open();
  await expect.poll(() => site.write()).toContain('SUCCESS');
  await cluster.whole();

  await site.raises(['AssentDataDamaged'], async () => {
    await cluster.stop(3);
    await overwrite(site.data(3), () => NONSENSE);
    // It ends when it finds the damage, perhaps before it has answered anybody.
    await cluster.start(3).catch(() => undefined);
    await expect.poll(() => cluster.node(3).child === undefined).toBe(true);
    await cluster.start(3);
  });

  await site.raises(
    ['AssentStatesDiffer', 'AssentStatesDifferUndecided', 'AssentTransactionsNotCounted'],
    async () => {
      await cluster.stop(2);
      // Node 2 lacks this entry, so it cannot be elected.
      await expect.poll(() => site.write()).toContain('SUCCESS');
      await Promise.all([cluster.stop(1), cluster.stop(3)]);
      // Bad memory can spoil a value before it gets its checksum.
      await overwrite(site.data(2), (key) => appendChecksum(key, NONSENSE));
      await cluster.start(2);
      await cluster.start(1);
    },
  );

  await site.raises(['AssentNodeRecovering'], async () => {
    // A leader would repair it at once.
    for (const id of [1, 2]) cluster.signal(id, 'SIGKILL');
    flipBit(usedSegments(site.data(3))[0]!.path, 80);
    await cluster.start(3);
  });
});

it('history files that are not merged or not repaired raise alerts', async () => {
  const site = await Site.create(1, { 'store.flushIntervalMs': '10' });
  const { cluster } = site;
  await site.open([NO_SPACE_FOR_MERGES]);
  const state = stateDirectory(site.data(1));
  const files = () => readdirSync(state).filter((name) => name.startsWith('history-'));

  await site.raises(['AssentHistoryMergesBehind'], async () => {
    const afterSaga = async () => {
      await site.saga('', '', { wait_result: true });
      return files().length;
    };
    await expect.poll(afterSaga, { interval: 20 }).toBeGreaterThan(110);
  });

  await site.raises(['AssentHistoryNotRepaired'], async () => {
    await cluster.stop(1);
    flipBit(join(state, files()[0]!), 7);
    await cluster.start(1);
  });
});
