// The wheels of a release, and a virtual environment for them. They need a build and an official Node.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { makeClientWheel } from '../../scripts/client-wheel.ts';
import { makeServerWheel } from '../../scripts/server-wheel.ts';
import { madeOnce, packedArchive, run } from '../deploy/package/installation.ts';
import { PYTHON_SDK } from './python.ts';

export interface Wheels {
  readonly server: string;
  readonly client: string;
}

/** Writes both wheels into the folder `to`, and returns their paths. */
export async function builtWheels(to: string): Promise<Wheels> {
  mkdirSync(to, { recursive: true });
  const server = await madeOnce(`wheel-${process.version}`, to, async (folder) =>
    makeServerWheel(await packedArchive(to), folder),
  );
  return { server, client: makeClientWheel(to) };
}

/** Installs with pip into a new venv, in the versions of the SDK's tests. Returns its `bin` folder. */
export async function venvWith(folder: string, requirements: readonly string[]): Promise<string> {
  await run('python3', ['-m', 'venv', folder], PYTHON_SDK);
  const bin = join(folder, 'bin');
  const flags = ['--quiet', '--disable-pip-version-check', '--constraint=tests/requirements.txt'];
  await run(join(bin, 'pip'), ['install', ...flags, ...requirements], PYTHON_SDK);
  return bin;
}
