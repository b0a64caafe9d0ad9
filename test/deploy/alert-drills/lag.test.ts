// Nodes that do not keep up.

import { cpSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { Site } from './site.ts';

it('followers that fall behind, and leaders that freeze, raise alerts', async () => {
  const site = await Site.create(3, {
    'store.overlayBytesMax': '1MiB',
    'store.flushIntervalMs': '1000',
  });
  const { cluster } = site;
  // Only the state of node 3 is on the disk that stalls, so its log goes on.
  const disk = await site.disk();
  const [state, moved] = [join(site.data(3), 'state-0'), join(disk.path, 'state')];
  mkdirSync(state, { recursive: true });
  cpSync(state, moved, { recursive: true });
  rmSync(state, { recursive: true });
  symlinkSync(moved, state);
  await site.open();

  await site.raises(['AssentLeaderFlapping'], async () => {
    for (let count = 0; count < 4; count += 1) {
      const { id } = await cluster.leader();
      const { term } = await cluster.report(id);
      cluster.signal(id, 'SIGSTOP');
      await site.shows(`assent_raft_term > ${term}`);
      cluster.signal(id, 'SIGCONT');
      await site.shows(`count(assent_raft_term > ${term}) == 3`);
    }
  });

  await site.lead(1);
  await site.raises(['AssentProcessHeldUp'], async () => {
    await site.raises(['AssentFollowerLagging', 'AssentApplyLagging'], async () => {
      cluster.signal(2, 'SIGSTOP');
      await disk.freeze();
      // These fill the memory that node 3 has for changes.
      for (let count = 0; count < 20; count += 1)
        await site.saga('', '', { payloads: ['x'.repeat(200_000)] });
      // Requests that come together would share an entry.
      for (let count = 0; count < 5_100; count += 1) await site.write();
    });
    await site.shows('max_over_time(up[35s]) == 0');
    cluster.signal(2, 'SIGCONT');
  });
});
