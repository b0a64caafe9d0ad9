// Goal: no peer can end the process with half a header block.
// Method: a process of its own, because Node aborts it when this fails.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const program = fileURLToPath(new URL('../../../fixtures/half-header-block.ts', import.meta.url));

test('a process survives a service that sends half a header block, reads no more, and disconnects', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--expose-gc',
    '--import',
    'tsx',
    program,
  ]);
  expect(stdout).toBe('survived 5\n');
});
