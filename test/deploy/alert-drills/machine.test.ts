// A node that runs out of what its machine gives it.

import { cpSync, readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { it } from 'vitest';
import { pidOf } from '../../support/processes.ts';
import { prelude, Site } from './site.ts';

const FILES_MAX = 800;
const HEAP_MIB = 256;

const FEW_FILES = prelude(`
  import { execFileSync } from 'node:child_process';
  execFileSync('prlimit', ['--pid=' + process.pid, '--nofile=${FILES_MAX}']);
`);

/** From the signal on, a tenth is left of what the process can keep. */
const LEAK = prelude(`
  const kept = [];
  process.on('SIGUSR2', () => setInterval(() => {
    while (process.memoryUsage().heapUsed < ${0.9 * HEAP_MIB * 2 ** 20}) kept.push(new Array(100_000).fill(0));
  }, 100));
`);

it('a disk that stalls or fills up, and a lack of files or memory, raise alerts', async () => {
  const site = await Site.create(1);
  const node = site.cluster.node(1);
  const disk = await site.disk();
  node.settings['node.dataDir'] = join(disk.path, 'data');
  cpSync(site.data(1), node.settings['node.dataDir'], { recursive: true });
  await site.open([FEW_FILES, LEAK, `--max-old-space-size=${HEAP_MIB}`]);

  await site.raises(['AssentDiskFillingUp'], () => disk.fill(500 * 2 ** 20));

  await site.raises(['AssentDiskSlow', 'AssentCommitsSlow'], async () => {
    await site.raises(['AssentDiskHangs'], async () => {
      await disk.freeze();
      // A small write is made by the main thread. It would stop the whole node, which then counts as down.
      await site.saga('', '', { payloads: ['x'.repeat(100_000)] });
    });
    await disk.thaw();
  });

  await site.raises(['AssentNoSpace'], () => disk.fill(2 * 2 ** 20));

  await site.raises(['AssentOpenFilesNearLimit'], () => {
    const openCount = readdirSync(`/proc/${pidOf(node.child)}/fd`).length;
    for (let count = openCount; count < 0.9 * FILES_MAX; count += 1) {
      // These connections end with the node.
      connect(Number(new URL(node.url).port), '127.0.0.1')
        .on('error', () => undefined)
        .resume()
        .write('GET /api/ping HTTP/1.1\r\nhost: localhost\r\n\r\n');
    }
  });

  await site.raises(['AssentHeapNearLimit'], () => node.child?.kill('SIGUSR2'));
});
