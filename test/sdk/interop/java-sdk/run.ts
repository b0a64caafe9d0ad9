import assert from 'node:assert/strict';
import { type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';

const COMMAND_MS_MAX = 15 * 60_000;

/** Asynchronous, because this process reads the logs of the databases. */
export async function run(
  program: string,
  args: readonly string[],
  options: SpawnOptions,
): Promise<void> {
  const child = spawn(program, args, { ...options, stdio: 'inherit', timeout: COMMAND_MS_MAX });
  const [status] = (await once(child, 'exit')) as [number | null];
  assert.equal(status, 0, `${program} ${args.join(' ')}`);
}
