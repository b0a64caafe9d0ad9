// Transactions that do not begin or go on, although their services are not at fault.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { it, onTestFinished } from 'vitest';
import { TOKEN_PREFIX } from '../../../src/server/access/secrets.ts';
import { Participant } from '../../cluster/integration/lib/participant.ts';
import { restoreNode } from '../../support/node-process.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { prelude, Site } from './site.ts';

/** Only a defect parks a transaction, so one is planted. It strikes when a call for the gid "cursed" is to be made. */
const DEFECT = prelude(`
  import { Calls } from '${pathToFileURL(join(ROOT, 'src/engine/scheduler/calls.ts')).href}';
  const { start } = Calls.prototype;
  Calls.prototype.start = function (run, ...more) {
    if (run.gid === 'cursed') throw new Error('a planted defect');
    return start.call(this, run, ...more);
  };
`);

it('a wrong token, a leader without room for more work, a defect and a restore raise alerts', async () => {
  const service = await Participant.start();
  onTestFinished(() => service.stop());
  const site = await Site.create(1, { 'scheduler.runningMax': '1' });
  await site.open();

  // Each of these takes more than a minute.
  await Promise.all([
    site.raises(['AssentAccessRefused'], () => {
      const headers = { authorization: `Bearer ${TOKEN_PREFIX}wrong` };
      const client = setInterval(
        () => void site.v1('GET /v1/whoami', {}, headers).catch(() => undefined),
        200,
      );
      onTestFinished(() => clearInterval(client));
    }),
    site.raises(['AssentTransactionsOverdue'], async () => {
      await site.saga(service.on('slow', { hang: true }, {}), '', { request_timeout: 600 });
      await service.called('slow');
      await site.saga(service.url('waits'));
    }),
  ]);

  const { main } = site.cluster.node(1);
  // A bundle exports nothing that could be patched, so this start runs the source.
  site.cluster.node(1).main = join(ROOT, 'src/server/main.ts');
  await site.restart(1, ['--import=tsx', DEFECT]);
  await site.cluster.whole();
  await site.raises(['AssentTransactionParked'], () =>
    site.saga(service.url('works'), '', { gid: 'cursed' }),
  );

  await site.raises(['AssentQuarantined'], async () => {
    const { url, directory } = site.cluster.node(1);
    const file = join(directory, 'backup');
    writeFileSync(file, Buffer.from(await (await fetch(`${url}/v1/backup`)).arrayBuffer()));
    await site.cluster.stop(1);
    site.cluster.node(1).main = main;
    await restoreNode(site.cluster.node(1), file);
    await site.cluster.start(1);
  });
});
