// Builds other projects' programs from the Go modules that a go.mod in bench/ pins.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findBinary } from '../../test/sdk/databases/server-process.ts';

const BINARIES = join(import.meta.dirname, '../../node_modules/.cache/assent-bench');
/** The first build also downloads the dependencies. */
const BUILD_TIMEOUT_MS = 1_800_000;

async function go(...parameters: string[]): Promise<string> {
  const program = findBinary(['go']);
  if (program === undefined) throw new Error('no go');
  const { stdout } = await promisify(execFile)(program, parameters, {
    timeout: BUILD_TIMEOUT_MS,
    maxBuffer: 64 * 1024 * 1024,
    env: {
      ...process.env,
      CGO_ENABLED: '0',
      GOFLAGS: '-mod=readonly -buildvcs=false',
      GOTOOLCHAIN: 'local',
      GOWORK: 'off',
    },
  });
  return stdout;
}

/** The path of the program; Go itself knows what has to be built again. Fails with what Go says. */
export async function buildGo(module: string, main: string, name: string): Promise<string> {
  const binary = join(BINARIES, name);
  await go('build', '-C', module, '-o', binary, main);
  return binary;
}

/** Where the source of a dependency is, once it has been built. */
export async function goModule(
  module: string,
  path: string,
): Promise<{ readonly folder: string; readonly version: string }> {
  const listed = await go('list', '-C', module, '-m', '-f', '{{.Dir}}\n{{.Version}}', path);
  const [folder = '', version = ''] = listed.split('\n');
  return { folder, version };
}
