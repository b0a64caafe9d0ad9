// A log output that takes nothing stops neither a node nor its shutdown (P8).

import { execFileSync, type StdioOptions } from 'node:child_process';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { DevProcess } from '../../../support/dev-process.ts';
import { startOwnProcess, temporaryFolder } from '../lib/own-process.ts';

const words = ['--logging.level=debug'];

function opened(path: string, mode: string): number {
  const descriptor = openSync(path, mode);
  onTestFinished(() => closeSync(descriptor));
  return descriptor;
}

function namedPipe(): string {
  const path = join(temporaryFolder(), 'pipe');
  execFileSync('mkfifo', [path]);
  return path;
}

/** Each saga is several lines at this level. */
async function serveUntilLinesAreDropped({ url }: DevProcess): Promise<void> {
  const submit = async (gid: string): Promise<number> => {
    const steps = [{ action: '', compensate: '' }];
    const saga = { gid, trans_type: 'saga', wait_result: true, steps, payloads: [''] };
    const init = { method: 'POST', body: JSON.stringify(saga) };
    const response = await fetch(`${url}/api/dtmsvr/submit`, init);
    await response.text();
    return response.status;
  };
  for (let round = 0; round < 200; round += 1) {
    const gids = Array.from({ length: 100 }, (_, at) => `${round}-${at}-`.padEnd(120, 'x'));
    expect(new Set(await Promise.all(gids.map(submit)))).toEqual(new Set([200]));
    const metrics = await (await fetch(`${url}/metrics`)).text();
    if (/^assent_log_lines_dropped_total [1-9]/m.test(metrics)) return;
  }
  throw new Error('no line was dropped');
}

it.each<[string, () => StdioOptions, ((node: DevProcess) => void)?]>([
  ['a pipe that is not read', () => ['ignore', 'ignore', opened(namedPipe(), 'r+')]],
  ['a socket that is not read', () => ['ignore', 'ignore', 'pipe']],
  ['a closed socket', () => ['ignore', 'ignore', 'pipe'], ({ child }) => child.stderr?.destroy()],
  ['a full disk', () => ['ignore', opened('/dev/full', 'w'), opened('/dev/full', 'w')]],
])('with %s as stderr, a node serves, counts, and stops', async (_what, stdio, then) => {
  const node = await startOwnProcess({ stdio: stdio(), words });
  then?.(node);
  await serveUntilLinesAreDropped(node);
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe(0);
});

it('with a terminal that is not read, a node serves and counts', async () => {
  // `script` copies from the terminal to its own stdout, which nobody reads.
  const pidFile = join(temporaryFolder(), 'pid');
  const node = await startOwnProcess({
    stdio: ['pipe', 'pipe', 'ignore'],
    words,
    wrap: (command) => [
      'script',
      '-qec',
      `echo $$ > ${pidFile}; exec ${command.join(' ')}`,
      '/dev/null',
    ],
  });
  // The node would outlive `script`, and write to its folder while that is deleted.
  onTestFinished(async () => {
    process.kill(Number(readFileSync(pidFile, 'utf8')), 'SIGKILL');
    await expect.poll(() => fetch(`${node.url}/livez`).catch(() => 'ended')).toBe('ended');
  });
  await serveUntilLinesAreDropped(node);
  expect((await fetch(`${node.url}/livez`)).status).toBe(200);
});

/** Node options with which `code` runs in each thread before the node. */
function preloaded(code: string): readonly string[] {
  const file = join(temporaryFolder(), 'preload.cjs');
  writeFileSync(file, code);
  return ['--require', file];
}

const THROWS = "process.on('SIGUSR2', () => { throw new Error('a defect'); });";
const LAST_LINE = /"message":"a defect".*"msg":"the node cannot go on"}\n$/;

it('the line that explains an exit gets out through a pipe', async () => {
  const nodeOptions = preloaded(THROWS);
  const node = await startOwnProcess({ stdio: ['ignore', 'ignore', 'pipe'], nodeOptions });
  const log = text(node.child.stderr!);
  node.child.kill('SIGUSR2');
  expect([await node.ended, await log]).toEqual([70, expect.stringMatching(LAST_LINE)]);
});

it('and into a file on another file system than the data', async () => {
  const file = join(temporaryFolder('/dev/shm'), 'log');
  const node = await startOwnProcess({
    stdio: 'ignore',
    words: [`--logging.outputs=${file}`],
    nodeOptions: preloaded(THROWS),
  });
  node.child.kill('SIGUSR2');
  expect(await node.ended).toBe(70);
  expect(readFileSync(file, 'utf8')).toMatch(LAST_LINE);
});

it('with a file whose file system hangs, a node serves, counts, and ends', async () => {
  // Opening a pipe that has no writer is a system call that never returns.
  const hangs = `const fs = require('node:fs'), { writeSync, fstatSync, statSync } = fs;
    fs.writeSync = (descriptor, ...rest) =>
      fstatSync(descriptor).dev === statSync('/dev/shm').dev
        ? fs.openSync('${namedPipe()}', 'r')
        : writeSync(descriptor, ...rest);`;
  const node = await startOwnProcess({
    stdio: 'ignore',
    words: [...words, `--logging.outputs=${join(temporaryFolder('/dev/shm'), 'log')}`],
    nodeOptions: preloaded(hangs),
  });
  await serveUntilLinesAreDropped(node);
  node.child.kill('SIGTERM');
  expect(await node.ended).toBe('SIGKILL');
});
