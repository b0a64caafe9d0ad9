// A program that starts one workflow and stays in its first step until it is told to go on, so that a test
// can freeze or kill it there. Arguments: endpoints, callback, gid.

import { once } from 'node:events';
import { createClient, DtmError } from '../../../../src/client/index.ts';

const [endpoints = '', callback = '', gid = ''] = process.argv.slice(2);
const workflows = createClient({ endpoints: endpoints.split(',') }).workflows({ callback });
workflows.register(
  'w',
  async (run) => {
    const first = run.newBranch({ name: 'first' }).do(async () => {
      process.send?.('first');
      await once(process, 'message');
      return 'of the child';
    });
    // Not even a function that ignores every error gets to the next step.
    await first.catch(() => undefined);
    await run
      .newBranch({ name: 'second' })
      .do(() => Promise.resolve(String(process.send?.('second'))));
    return 'child';
  },
  { transaction: { retryIntervalSeconds: 1 } },
);
const end = await workflows.execute('w', gid).then(
  () => 'done',
  (error: unknown) => (error instanceof DtmError ? error.code : String(error)),
);
process.send?.(end, () => process.disconnect());
