// `npm run chaos` with some classes of faults, once each (P1–P7). Those that need root say if they are skipped.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';

const FAULTS = [
  'kill-leader',
  'partition-leader',
  'partition-one-way',
  'disk-stalled',
  'power-cut-all',
  'member-replace',
];

it('a short run of chaos leaves linearizable histories and the right money', async ({ signal }) => {
  const options = ['--minutes', '0', '--seed', '1', '--faults', FAULTS.join()];
  const command = ['--import', 'tsx', join(import.meta.dirname, 'run.ts'), ...options];
  const child = spawn(process.execPath, command, { stdio: ['ignore', 'pipe', 'inherit'], signal });
  const [printed] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  console.log(printed);
  expect(child.exitCode).toBe(0);
  for (const name of FAULTS)
    expect(printed).toMatch(new RegExp(`\`${name}\` \\| 1 |SKIPPED ${name}:`));
  expect(printed).toMatch(/gids: .* failed, .* succeed/);
  expect(printed).toMatch(/over gRPC: [1-9].* failed, .* succeed/);
  expect(printed).toMatch(/operations: .* conflict, .* ok, .* seen/);
}, 600_000);
