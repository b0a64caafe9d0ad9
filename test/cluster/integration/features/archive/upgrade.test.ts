// On the data of an old version.

import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { v1At } from '../../../../support/v1.ts';
import { destinationFolder, filesIn } from '../../../../unit/features/archive/helpers.ts';
import { CONFIG, openUnfinalized } from '../../lib/recorded-data.ts';

it('scheduled backups wait until the upgrade is finalized, and then begin by themselves', async () => {
  const folder = destinationFolder();
  const { node } = await openUnfinalized(
    '0.6.0',
    `${CONFIG}\nbackup: { destination: "${folder}" }`,
  );
  const v1 = v1At(node.node(1).url);
  expect([(await v1('GET /v1/backup/status')).hold, readdirSync(folder)]).toEqual(['upgrade', []]);

  await v1('POST /v1/upgrade/finalize', {});
  await expect.poll(() => filesIn(folder, '.backup')).not.toEqual([]);
});
