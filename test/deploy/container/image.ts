// Carries out the last stage of the Dockerfile without a container engine, and runs what it makes. This needs root.
// The built checkout stands in for the first stage, with only those packages that the lock file has for production.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../../support/pattern-pages.ts';
import { tool } from '../tools.ts';

export type Environment = Readonly<Record<string, string>>;

export interface Container {
  readonly ended: Promise<{ readonly code: unknown; readonly output: string }>;
  /** Sends the STOPSIGNAL to its first process. */
  stop(): void;
}

function lastStage(): readonly (readonly [string, string])[] {
  const text = readFileSync(join(ROOT, 'Dockerfile'), 'utf8').replaceAll('\\\n', '');
  const lines = [...text.slice(text.lastIndexOf('\nFROM ')).matchAll(/^([A-Z]+) (.*)$/gm)];
  return lines.map(([, name = '', rest = '']) => [name, rest]);
}

function productionPackages(): readonly string[] {
  const lock = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { dev?: true; link?: true }>;
  };
  return Object.entries(lock.packages)
    .filter(
      ([path, { dev, link }]) =>
        path.lastIndexOf('node_modules/') === 0 && (dev ?? link) === undefined,
    )
    .map(([path]) => path.slice('node_modules/'.length))
    .filter((name) => existsSync(join(ROOT, 'node_modules', name)));
}

export class Image {
  readonly folder = mkdtempSync(join(tmpdir(), 'assent-image-'));
  readonly root = join(this.folder, 'root');
  readonly environment: Record<string, string> = { PATH: '/usr/local/bin:/usr/sbin:/usr/bin' };
  readonly declared = {
    USER: '0:0',
    WORKDIR: '/',
    VOLUME: '',
    STOPSIGNAL: 'SIGTERM',
    HEALTHCHECK: '',
    ENTRYPOINT: '',
    EXPOSE: '',
  };
  readonly #kills: (() => Promise<unknown>)[] = [];

  async build(): Promise<void> {
    if (process.getuid?.() !== 0)
      throw new Error('the tests of the image need root, to mount and to change the user');
    for (const path of ['usr', '.local/bin', 'dev', 'proc', 'etc'])
      mkdirSync(join(this.root, path), { recursive: true });
    for (const path of ['.local/bin/node', 'dev/null']) writeFileSync(join(this.root, path), '');
    for (const path of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${path}`, join(this.root, path));
    writeFileSync(join(this.root, 'etc/nsswitch.conf'), 'hosts: files\n');
    for (const [name, rest] of lastStage()) await this.#carryOut(name, rest);
  }

  /** Throws for the shell form, in which a shell would get the signals. */
  command(name: 'ENTRYPOINT' | 'HEALTHCHECK'): readonly string[] {
    return JSON.parse(this.declared[name].replace(/^.*CMD /, '')) as string[];
  }

  /** The folder of a named volume. A new one gets its owner from the image. */
  volume(name: string): string {
    const folder = join(this.folder, name);
    if (!existsSync(folder))
      execFileSync('cp', ['-a', join(this.root, this.declared.VOLUME), folder]);
    return folder;
  }

  run(command: readonly string[], environment: Environment = {}, volume = 'anonymous'): Container {
    return this.#enter(command, environment, `${this.volume(volume)}:${this.declared.VOLUME}`);
  }

  async remove(): Promise<void> {
    await Promise.all(this.#kills.map((kill) => kill()));
    rmSync(this.folder, { recursive: true });
  }

  async #carryOut(name: string, rest: string): Promise<void> {
    if (name === 'COPY') this.#copy(rest.split(/ +/));
    else if (name === 'ENV')
      Object.assign(
        this.environment,
        Object.fromEntries(rest.split(/ +/).map((pair) => pair.split('='))),
      );
    else if (name === 'RUN') {
      const { code, output } = await this.#enter(['sh', '-c', rest], {}, '').ended;
      if (code !== 0) throw new Error(`RUN has failed: ${output}`);
    } else if (name in this.declared) Object.assign(this.declared, { [name]: rest });
    else if (name !== 'FROM' && name !== 'LABEL') throw new Error(`${name} cannot be carried out`);
  }

  #copy([from, ...paths]: readonly string[]): void {
    if (from !== '--from=build')
      throw new Error('only a COPY from the first stage can be carried out');
    const target = join(this.root, (paths.pop() ?? '').replace('/usr/local', '.local'));
    mkdirSync(target, { recursive: true });
    for (const path of paths) {
      const source = join(ROOT, path.slice('/src/'.length));
      if (statSync(source).isFile()) execFileSync('cp', [source, target]);
      else if (path === '/src/node_modules') {
        // To copy these thousands of files takes longer than all the tests.
        const how = statSync(source).dev === statSync(target).dev ? '-rPl' : '-rP';
        execFileSync('cp', [how, '--parents', ...productionPackages(), target], { cwd: source });
      } else execFileSync('cp', ['-rT', source, target]);
    }
  }

  #enter(command: readonly string[], environment: Environment, volume: string): Container {
    const { USER, WORKDIR, STOPSIGNAL } = this.declared;
    const script = [
      'bash',
      join(import.meta.dirname, 'enter.sh'),
      this.root,
      process.execPath,
      USER,
      WORKDIR,
      volume,
    ];
    const child = spawn('unshare', ['--mount', '--pid', '--kill-child', ...script, ...command], {
      env: { ...this.environment, ...environment },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const pieces: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (piece: Buffer) => pieces.push(piece));
    const ended = once(child, 'close').then(([code]: unknown[]) => ({
      code,
      output: Buffer.concat(pieces).toString(),
    }));
    this.#kills.push(() => {
      child.kill('SIGKILL');
      return ended;
    });
    const firstPid = () =>
      Number(execFileSync(tool('pgrep'), ['--parent', String(child.pid)], { encoding: 'utf8' }));
    return { ended, stop: () => void process.kill(firstPid(), STOPSIGNAL) };
  }
}
