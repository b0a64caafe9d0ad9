// Real outputs that take nothing. test/cluster/integration/runtime/log-output.test.ts has those of a whole process.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { logDestination } from '../../../../src/server/logging/outputs.ts';
import { ThreadOutput } from '../../../../src/server/logging/thread-output.ts';

function temporaryFile(): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-log-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, 'log');
}

it('a full disk costs the lines of that output alone', () => {
  const file = temporaryFile();
  const output = logDestination(`/dev/full,${file}`);
  for (const line of ['a\n', 'b\n']) output.write(line);
  expect([output.droppedCount(), readFileSync(file, 'utf8')]).toEqual([2, 'a\nb\n']);
});

it('a named pipe without a reader blocks neither its opening nor a write', () => {
  const pipe = temporaryFile();
  execFileSync('mkfifo', [pipe]);
  const output = logDestination(pipe);
  for (let count = 0; count < 3_000; count += 1) output.write(`${'x'.repeat(1_023)}\n`);
  expect(output.droppedCount()).toBeGreaterThan(0);
});

it('a file outside the file system of the data is written by a thread, in order', async () => {
  const file = temporaryFile();
  const output = logDestination(file, '/proc/absent/data');
  output.write('a\n');
  output.write('b\n');
  await expect.poll(() => readFileSync(file, 'utf8')).toBe('a\nb\n');
});

it('that thread counts the lines that its file refuses', async () => {
  const output = new ThreadOutput(openSync('/dev/full', 'w'));
  output.write('a\n');
  await expect.poll(() => output.droppedCount()).toBe(1);
});
