// The cluster versions that the options of a job need.

import { expect, it } from 'vitest';
import { jobHandlers } from '../../../../src/features/jobs/routes.ts';

it('an all-or-nothing abort is rejected while an older leader could ignore the option', async () => {
  const admin = { isAtLeast: (version: number) => version <= 17 };
  const call = { read: (load: () => unknown) => load(), replica: { admin } } as never;
  const job = { action: 'abort', all: true, allOrNothing: true };
  await expect(jobHandlers()['POST /v1/jobs'](job as never, call)).rejects.toThrow(
    'cluster version 18',
  );
});
