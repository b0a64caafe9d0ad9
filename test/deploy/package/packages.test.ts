// Both packages as others get them: packed, installed from their tarballs into an empty folder, and used.
// It asks the npm registry for what the packages depend on.

import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { EXIT } from '../../../src/server/node/exit.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import {
  copyCheckout,
  freePortFlags,
  type Manifest,
  manifest,
  pack,
  packagesIn,
  run,
  start,
} from './installation.ts';
import { SAMPLE, unitValue } from './systemd-unit.ts';

/** The oldest version of Node that both packages promise to run on. */
const OLDEST_NODE = '20.19.0';
const OTHER_NODES = process.env['ASSENT_TEST_NODES']?.split(delimiter) ?? [];
const NODES = [...new Set([process.execPath, ...OTHER_NODES])].filter((node) => node !== '');
const INSTALL = [
  'install',
  '--ignore-scripts',
  '--engine-strict',
  '--prefer-offline',
  '--no-audit',
  '--no-fund',
];
const NOBODY = 65_534;

const directory = mkdtempSync(join(tmpdir(), 'assent-packages-'));
const checkout = join(directory, 'checkout');
const prefix = join(directory, 'global');
const installed = join(prefix, 'lib/node_modules/assent');
let tarball: string;
let installMs: number;

beforeAll(async () => {
  chmodSync(directory, 0o755);
  copyCheckout(checkout);
  tarball = await pack(checkout, directory, '--ignore-scripts=false');
  const beganMs = performance.now();
  await run('npm', [...INSTALL, '--global', '--prefix', prefix, tarball], directory);
  installMs = performance.now() - beganMs;
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function newFolder(name: string): string {
  mkdirSync(join(directory, name));
  return join(directory, name);
}

/** All the environment that the commands get. */
function onlyPath(node = process.execPath) {
  return { PATH: [join(prefix, 'bin'), dirname(node), '/usr/bin', '/bin'].join(delimiter) };
}

function dev(flags: readonly string[], env: NodeJS.ProcessEnv = onlyPath()) {
  return start(['assent-node', '--dev', ...flags], { cwd: directory, env });
}

/** A folder with a compiled program that uses assent-client. */
async function compiledConsumer(): Promise<string> {
  const consumer = newFolder('consumer');
  const typesOfNode = `@types/node@${manifest(ROOT).devDependencies?.['@types/node'] ?? ''}`;
  const client = await pack(join(ROOT, 'src/client'), directory, '--ignore-scripts');
  writeFileSync(join(consumer, 'package.json'), '{ "private": true, "type": "module" }');
  await run('npm', [...INSTALL, client, typesOfNode], consumer);
  copyFileSync(
    join(ROOT, 'test/support/fixtures/package-consumer.ts'),
    join(consumer, 'program.ts'),
  );
  // As `tsc --init` writes it, and with the declarations of the packages checked as well.
  const compilerOptions = {
    ...{ strict: true, exactOptionalPropertyTypes: true, noUncheckedIndexedAccess: true },
    ...{ module: 'nodenext', target: 'es2022', types: ['node'], skipLibCheck: false },
  };
  writeFileSync(join(consumer, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  await run(process.execPath, [join(ROOT, 'node_modules/typescript/bin/tsc')], consumer);
  return consumer;
}

describe('the package assent', () => {
  it('is smaller than 5 MB, with the files for platforms and the runbook', () => {
    expect(statSync(tarball).size).toBeLessThan(5_000_000);
    const wanted = [
      'deploy/systemd/assent.service',
      'deploy/prometheus/assent.rules.yml',
      'deploy/grafana/assent-overview.json',
      'docs/operations/monitoring.md',
    ];
    expect(wanted.filter((path) => !existsSync(join(installed, path)))).toEqual([]);
  });

  it('has the whole Helm chart', () => {
    const filesIn = (folder: string) =>
      readdirSync(join(folder, 'deploy/helm'), { recursive: true }).sort();
    expect(filesIn(installed)).toEqual(filesIn(ROOT));
  });

  it('is packed without leaving a change in the checkout', () => {
    expect({ ...manifest(checkout), scripts: {} }).toEqual({ ...manifest(ROOT), scripts: {} });
    expect(readdirSync(checkout).filter((name) => !existsSync(join(ROOT, name)))).toEqual([]);
  });

  // A declaration can name an @internal member, which the build strips.
  it('has declarations that compile without skipLibCheck', async () => {
    const project = join(prefix, 'lib');
    const program =
      "export * as client from 'assent/client';\nexport * as kit from 'assent/testing';\n";
    const files = ['types.mts', 'types.cts'];
    for (const file of files) writeFileSync(join(project, file), program);
    const types = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')];
    const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'es2022', ...types];
    const errors = await run(
      join(ROOT, 'node_modules/.bin/tsc'),
      [...flags, ...files],
      project,
    ).catch((error: unknown) => (error as { readonly stdout: string }).stdout || 'tsc has failed');
    expect(errors).toBe('');
  });

  it('brings the versions of the lock file, and nothing for development', () => {
    const { packages } = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')) as {
      readonly packages: Record<string, Manifest & { readonly dev?: true }>;
    };
    const tested = Object.entries(packages)
      .filter(([, entry]) => entry.dev !== true)
      .map(([path, { version }]) => `${path.split('node_modules/').at(-1)!}@${version}`);
    const { dependencies, optionalDependencies } = manifest(installed);
    const pinned = { ...dependencies, ...optionalDependencies };
    for (const { name, version } of packagesIn(installed)) {
      expect(tested).toContain(`${name}@${version}`);
      if (`node_modules/${name}` in packages && packages[`node_modules/${name}`]?.dev !== true) {
        expect(tested).toContain(`${name}@${pinned[name] ?? 'any version'}`);
      }
    }
  });

  it('depends on nothing that needs a newer Node', async () => {
    const semver = join(ROOT, 'node_modules/semver/index.js');
    const { default: versions } = (await import(pathToFileURL(semver).href)) as {
      readonly default: { readonly satisfies: (version: string, range: string) => boolean };
    };
    const licenses = readFileSync(join(installed, 'dist/THIRD-PARTY-LICENSES.txt'), 'utf8');
    const bundled = packagesIn(ROOT).filter(({ name, version }) =>
      licenses.includes(`## ${name} - ${version} `),
    );
    expect(bundled.map(({ name }) => name)).toContain('fastify');
    const tooNew = [manifest(installed), ...packagesIn(installed), ...bundled].filter(
      ({ engines }) => !versions.satisfies(OLDEST_NODE, engines?.node ?? '*'),
    );
    expect(tooNew.map(({ name, version, engines }) => [name, version, engines])).toEqual([]);
  });

  it.each(NODES)('serves the saga of its greeting and the console, on %s', async (program) => {
    const version = (await run(program, ['--version'], directory)).trim();
    const env = onlyPath(program);
    const { flags, url } = await freePortFlags();
    const beganMs = performance.now();
    const node = dev(flags, env);
    const greeting = await node.says('Ctrl+C');
    const follow = (step: RegExp) => run('sh', ['-c', step.exec(greeting)![0]], directory, env);
    expect(await follow(/curl [^']*'[^']*'/)).toContain('SUCCESS');
    const tookMs = performance.now() - beganMs;
    const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
    process.stdout.write(
      `Node ${version}: the first saga ended ${seconds(tookMs)} after the start, and ${seconds(installMs + tookMs)} with the install\n`,
    );
    expect(await follow(/assent txn .*/)).toContain('succeed');

    const page = await (await fetch(url)).text();
    const script = await fetch(url + /\/assets\/[^"]+\.js/.exec(page)![0]);
    expect([script.status, script.headers.has('content-encoding')]).toEqual([200, true]);
    const plain = await fetch(script.url, { headers: { 'accept-encoding': 'identity' } });
    expect(plain.headers.has('content-encoding')).toBe(false);
    const code = await script.text();
    expect(code).not.toBe('');
    expect(await plain.text()).toBe(code);
    await expect(fetch(url.replace('127.0.0.1', '127.0.0.2'))).rejects.toThrow();

    // With the usual pool of four, the process has about a dozen threads.
    expect(readdirSync(`/proc/${node.pid}/task`).length).toBeGreaterThan(20);
    expect(statSync(`/proc/${node.pid}/exe`).ino).toBe(statSync(program).ino);
    const data = /Data +(\S+)/.exec(greeting)![1]!;
    expect(existsSync(data)).toBe(true);
    expect(await node.stop('SIGINT')).toBe(EXIT.ok);
    expect(existsSync(data)).toBe(false);
  });

  it('asks for the size of the thread pool if it may be too late to set it', async () => {
    const env = { ...onlyPath(), NODE_OPTIONS: '--import=node:fs' };
    const printing = run('assent-node', ['--print-config'], directory, env);
    await expect(printing).rejects.toThrow('UV_THREADPOOL_SIZE is not set');
  });

  it('explains a taken port, and leaves no data behind', async () => {
    const other = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    const taken = `--listen.httpPort=${(other.address() as AddressInfo).port}`;
    const temporary = newFolder('temporary');
    const node = dev([...(await freePortFlags()).flags, taken], {
      ...onlyPath(),
      TMPDIR: temporary,
    });
    expect(await node.ended).toBe(EXIT.inUse);
    await node.says('change listen.httpPort\nPerhaps another node');
    expect(readdirSync(temporary)).toEqual([]);
  });

  it('founds a cluster by the command of the systemd unit, without privileges', async () => {
    const state = newFolder('state');
    chmodSync(state, 0o777);
    // Node and the checkout may be in folders that only their owner can enter.
    const [program, settings] = [join(state, 'node'), join(state, 'node.yaml')];
    copyFileSync(process.execPath, program);
    copyFileSync(SAMPLE, settings);
    await run('chmod', ['-R', 'a+rX', prefix, state], directory);
    const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
    const command = unitValue('ExecStart').replace('/etc/assent/node.yaml', settings).split(' ');
    const machines = [await freePortFlags(), await freePortFlags(), await freePortFlags()];
    const here = [
      `--cluster.seeds=${machines.map(({ peer }) => peer).join()}`,
      ...['--listen.host=127.0.0.1', '--listen.peerHost=127.0.0.1', '--listen.monitoringPort=0'],
      '--log.segmentBytes=8MiB',
    ];
    const options = { ...user, cwd: state, env: onlyPath(program) };
    for (const at of machines.keys()) {
      const data = join(state, `data-${at}`);
      mkdirSync(data);
      writeFileSync(join(data, 'bootstrap'), '');
      if (user.uid !== undefined) chownSync(data, user.uid, user.gid);
    }
    const nodes = machines.map(({ flags }, at) =>
      start([...command, ...here, ...flags, `--node.dataDir=data-${at}`], options),
    );
    for (const node of nodes) await node.says('the replica is open');
    for (const { url } of machines) {
      await expect
        .poll(async () => (await fetch(`${url}/readyz`)).status, { interval: 100 })
        .toBe(200);
    }
    expect(statSync(join(state, 'data-0')).uid).not.toBe(0);
    const reload = unitValue('ExecReload').replace('$$', '$');
    await run('/bin/sh', ['-c', reload], state, { MAINPID: String(nodes[0]!.pid) });
    await nodes[0]!.says('asked to reload the TLS files');
    expect(await Promise.all(nodes.map((node) => node.stop('SIGTERM')))).toEqual([0, 0, 0]);
  });
});

describe('the package assent-client', () => {
  it('lets a strictly typed program run a saga, which --dev keeps in a named folder', async () => {
    const { flags, url } = await freePortFlags();
    const first = dev([...flags, '--node.dataDir=kept']);
    const consumer = await compiledConsumer();
    const own = packagesIn(consumer).map(({ name }) => name);
    expect(own.sort()).toEqual(['@types/node', 'assent-client', 'undici-types']);
    await first.says('(kept)');
    const printed = await run(process.execPath, ['program.js', url], consumer);
    expect(printed).toBe(
      'succeed 30\ngRPC needs two packages: npm install @grpc/grpc-js protobufjs\n',
    );
    expect(await first.stop('SIGHUP')).toBe(EXIT.ok);

    const anyPort = [...(await freePortFlags()).flags, '--listen.httpPort=0'];
    const greeting = await dev([...anyPort, '--node.dataDir=kept']).says('Ctrl+C');
    const list = ['txn', 'list', .../--endpoints \S+/.exec(greeting)![0].split(' ')];
    expect(await run('assent', list, directory, onlyPath())).toMatch(/saga +succeed/);
  }, 300_000);

  it('has the same version', () => {
    expect(manifest(join(ROOT, 'src/client')).version).toBe(manifest(ROOT).version);
  });
});
