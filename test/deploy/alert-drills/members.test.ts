// Members that are set up wrongly, or are lost.

import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { newAuthority, PemFiles } from '../../cluster/integration/lib/ca.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { clockAhead, Site } from './site.ts';

/** Installs this build under another version, and returns its program. */
function otherRelease(folder: string): string {
  cpSync(join(ROOT, 'dist'), join(folder, 'dist'), { recursive: true });
  for (const name of ['node_modules', 'proto']) symlinkSync(join(ROOT, name), join(folder, name));
  writeFileSync(join(folder, 'package.json'), '{"type":"module","version":"99.0.0"}');
  return join(folder, 'dist/server/main.js');
}

it('wrong clocks, mixed versions and the loss of one member after the other raise alerts', async () => {
  const site = await Site.create(3);
  const { cluster } = site;
  const third = cluster.node(3);
  await site.open();

  await site.raises(['AssentClockSkew', 'AssentVersionSkew'], () => {
    third.main = otherRelease(third.directory);
    return site.restart(3, [clockAhead(-10)]);
  });
  await site.shows('ALERTS{alertname="AssentClockSkew",peer="3"}');

  await site.raises(['AssentTimeAdrift'], () => site.restart(2, [clockAhead(10)]));

  await site.raises(['AssentNodeWithoutLeader', 'AssentNoFailureTolerance'], () => {
    // It demands TLS, which the others do not speak.
    Object.assign(third.settings, new PemFiles('peerTls', newAuthority().peer).flags);
    return site.restart(3);
  });

  await site.raises(['AssentNodeNotStarted'], async () => {
    await cluster.wipe(3);
    await cluster.start(3);
  });

  // This is its fourth restart.
  await site.raises(['AssentNodeRestarting'], () => site.restart(3));

  await site.raises(['AssentNodeDown', 'AssentNoLeader', 'AssentQuorumLost'], () => {
    for (const id of [2, 3]) cluster.signal(id, 'SIGKILL');
  });

  await site.raises(['AssentErrorBudgetFastBurn', 'AssentErrorBudgetSlowBurn'], () =>
    Promise.all(Array.from({ length: 200 }, () => site.write())),
  );
});
