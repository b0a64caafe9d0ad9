// A node whose I/O thread is stuck ends, so that another one leads and it is restarted.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { startOwnProcess, temporaryFolder } from '../lib/own-process.ts';

it.each([
  ['waits for a lock', 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)', 75],
  ['hangs in a system call', "fs.openSync(__dirname + '/pipe', 'r')", 'SIGKILL'],
])('it ends when the thread %s', async (_what, stall, end) => {
  const folder = temporaryFolder();
  execFileSync('mkfifo', [join(folder, 'pipe')]);
  writeFileSync(
    join(folder, 'stall.cjs'),
    `const fs = require('node:fs');
    if (!require('node:worker_threads').isMainThread)
      setInterval(() => { if (fs.existsSync(__dirname + '/now')) ${stall}; }, 20);`,
  );
  const { child, ended } = await startOwnProcess({
    stdio: ['ignore', 'ignore', 'pipe'],
    flags: ['--node.ioThreads=1'],
    nodeOptions: ['--require', join(folder, 'stall.cjs')],
  });
  const log = text(child.stderr!);
  writeFileSync(join(folder, 'now'), '');
  expect([await ended, await log]).toEqual([end, expect.stringContaining('I/O was stuck')]);
});
