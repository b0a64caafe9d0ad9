// Packs the last build, and runs what was installed from it.

import { execFile, type SpawnOptionsWithoutStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { makeArchive } from '../../../scripts/archive.ts';
import { freePorts } from '../../support/free-ports.ts';
import { ROOT } from '../../support/pattern-pages.ts';

const STEP_MS = 170_000;

export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly files?: readonly string[];
  readonly engines?: { readonly node?: string };
  readonly scripts?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

export function manifest(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest;
}

export async function run(
  program: string,
  args: readonly string[],
  cwd: string,
  env = process.env,
  timeout = STEP_MS,
): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd, env, timeout })).stdout;
}

/** What `npm pack` needs of the checkout. Packing there builds nothing again, and disturbs no other test. */
export function copyCheckout(to: string): void {
  const own = manifest(ROOT);
  for (const path of ['package-lock.json', '.gitignore', 'scripts', ...(own.files ?? [])]) {
    if (existsSync(join(ROOT, path))) cpSync(join(ROOT, path), join(to, path), { recursive: true });
  }
  const scripts = { ...own.scripts, prepack: 'node scripts/pin.mjs' };
  writeFileSync(join(to, 'package.json'), JSON.stringify({ ...own, scripts }));
}

/** The path of the tarball. */
export async function pack(
  folder: string,
  to: string,
  ...flags: readonly string[]
): Promise<string> {
  await run('npm', ['pack', '--pack-destination', to, ...flags], folder);
  const { name, version } = manifest(folder);
  return join(to, `${name}-${version}.tgz`);
}

/**
 * Copies the file that `make` writes into `to`. Test files that run in turn on one build make it only
 * once, if ASSENT_TEST_PACKAGES names a folder for them.
 */
export async function madeOnce(
  name: string,
  to: string,
  make: (folder: string) => Promise<string>,
): Promise<string> {
  const shared = process.env['ASSENT_TEST_PACKAGES'] ?? to;
  const link = join(shared, `made-${name}`);
  mkdirSync(shared, { recursive: true });
  if (!existsSync(link)) symlinkSync(await make(mkdtempSync(`${link}-`)), link);
  const made = readlinkSync(link);
  const copy = join(to, basename(made));
  cpSync(made, copy);
  return copy;
}

/** The tarball of the package `assent`. */
export function packedTarball(to: string): Promise<string> {
  return madeOnce('tarball', to, (folder) => {
    const checkout = join(folder, 'checkout');
    copyCheckout(checkout);
    return pack(checkout, folder, '--ignore-scripts=false');
  });
}

/** The release archive, which contains this Node. Both tarballs are put beside it. */
export async function packedArchive(to: string): Promise<string> {
  const assent = await packedTarball(to);
  const client = await pack(join(ROOT, 'src/client'), to, '--ignore-scripts');
  return madeOnce(`archive-${process.version}`, to, (folder) =>
    Promise.resolve(makeArchive({ assent, client }, folder)),
  );
}

export function packagesIn(folder: string): readonly Manifest[] {
  const modules = join(folder, 'node_modules');
  return readdirSync(modules, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !entry.name.startsWith('.'))
    .flatMap(({ name }) =>
      name.startsWith('@')
        ? readdirSync(join(modules, name)).map((each) => join(name, each))
        : [name],
    )
    .flatMap((name) => {
      const path = join(modules, name);
      const nested = readdirSync(path).includes('node_modules') ? packagesIn(path) : [];
      return [manifest(path), ...nested];
    });
}

export async function freePortFlags() {
  const ports = await freePorts(3);
  const flags = ['http', 'grpc', 'peer'].map((name, at) => `--listen.${name}Port=${ports[at]!}`);
  return { flags, url: `http://127.0.0.1:${ports[0]!}`, peer: `127.0.0.1:${ports[2]!}` };
}

/** A process that ends with the test at the latest. If it is `detached`, its children get its signals too. */
export function start([program, ...args]: readonly string[], options: SpawnOptionsWithoutStdio) {
  const child = spawn(program!, args, options);
  const ended = once(child, 'close').then(([code]) => code as number | null);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text: Buffer) => {
      output += text.toString();
    });
  }
  const stop = (signal: NodeJS.Signals) => {
    const isRunning = child.exitCode === null && child.signalCode === null;
    if (options.detached === true && isRunning) process.kill(-child.pid!, signal);
    else child.kill(signal);
    return ended;
  };
  onTestFinished(async () => {
    await stop('SIGKILL');
  });
  const says = async (text: string): Promise<string> => {
    await expect.poll(() => output, { timeout: STEP_MS / 2 }).toContain(text);
    return output;
  };
  return { pid: child.pid!, ended, stop, says };
}
