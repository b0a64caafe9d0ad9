// The files in lib assert the type of each ORM's handle, which only the compiler can check.

import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

// The compiler reads the types of five ORMs, which takes a minute on a busy machine.
it("infers each ORM's handle from its instance", { timeout: 300_000 }, () => {
  const compiler = ['node_modules/typescript/bin/tsc', '-p', 'test/sdk/orms'];
  const { stdout, status } = spawnSync(process.execPath, compiler, { encoding: 'utf8' });
  expect({ stdout, status }).toEqual({ stdout: '', status: 0 });
});
