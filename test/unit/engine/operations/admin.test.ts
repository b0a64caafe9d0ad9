import { expect, it } from 'vitest';
import { adminCommand } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { Admin } from '../../../../src/engine/operations/index.ts';

const GATED = adminCommand<null, null>({
  name: 'gated',
  needs: null,
  since: 7,
  run: () => ({ kind: 'done', result: null }),
});

it.each([
  { applied: 6, committed: 6, isSent: false },
  { applied: 6, committed: 7, isSent: true },
  { applied: 7, committed: 7, isSent: true },
  { applied: 8, committed: 8, isSent: true },
])('a command since cluster version 7 waits for that version: %j', async (versions) => {
  const configuration = { version: versions.applied };
  const coordinator = {
    async readNewest(load: () => Promise<boolean>) {
      configuration.version = versions.committed;
      return { kind: 'value', value: await load() };
    },
    repair: () => Promise.resolve({ kind: 'rejected', code: 'NO_LEADER', message: '' }),
  };
  const store = { apply: { configuration } };
  const admin = new Admin({ store, coordinator: () => coordinator, timeoutMs: 1 } as never);
  expect(await admin.propose(GATED, null, { actor: CLUSTER_ACTOR })).toMatchObject({
    code: versions.isSent ? 'NO_LEADER' : 'NOT_POSSIBLE',
  });
});
