// A box is a user namespace with a network of its own, which has no route out. It changes nothing of the host but
// for one cgroup, and vanishes with the process that has made it. Its machines are namespaces inside it.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Init, Machine } from './machine.ts';
import { firstLine, NAMESPACES, Shell } from './shell.ts';

/** The box itself, as its machines see it. It is their router and their name server. */
export const BOX_ADDRESS = '10.200.0.1';
const FIRST_MACHINE = 11;

/** The folder that install.sh has filled. */
export function labTools(): string {
  const folder = process.env['ASSENT_LAB'];
  if (folder === undefined || !existsSync(join(folder, 'debian.done'))) {
    throw new Error('run `test/deploy/end-to-end/install.sh FOLDER`, and set ASSENT_LAB=FOLDER');
  }
  return resolve(folder);
}

/** The box's cgroup lies within this one, so the limits of the test hold for it too. */
function ownCgroup(): string {
  const mount = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/self/mounts', 'utf8'))?.[1];
  const path = /^0::(.*)/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  if (mount === undefined || path === undefined) throw new Error('a box needs cgroup v2');
  return join(mount, path);
}

/** Its commands see the programs of the host, and can write only to /run and to what everybody may. */
export class Box extends Shell {
  readonly cgroup: string;
  readonly #keeper: ChildProcessWithoutNullStreams;
  readonly #entrance: readonly string[];
  #machines = 0;

  private constructor(keeper: ChildProcessWithoutNullStreams, cgroup: string, pid: string) {
    const enter = `echo $$ > "$0/box/cgroup.procs" && exec nsenter --user ${NAMESPACES} --target ${pid} "$@"`;
    const entrance = ['sh', '-c', enter, cgroup];
    super(entrance);
    this.cgroup = cgroup;
    this.#keeper = keeper;
    this.#entrance = entrance;
  }

  static async open(): Promise<Box> {
    if (process.getuid?.() !== 0) throw new Error('a box needs root, to map its users');
    const cgroup = join(ownCgroup(), `assent-lab-${randomUUID()}`);
    // In a session of its own, it outlives whatever kills the test, and tidies up.
    const keeper = spawn('bash', [join(import.meta.dirname, 'box.sh'), cgroup, labTools()], {
      detached: true,
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    });
    return new Box(keeper, cgroup, await firstLine(keeper));
  }

  /** Boots a fresh Debian without Node. All machines of a box resolve each other's names. */
  async machine(name: string, init: Init = 'systemd'): Promise<Machine> {
    const machine = new Machine(this, this.#entrance, name, FIRST_MACHINE + this.#machines, init);
    this.#machines += 1;
    await machine.boot();
    return machine;
  }

  async close(): Promise<void> {
    const ended = once(this.#keeper, 'exit');
    this.#keeper.stdin.end();
    if (this.#keeper.exitCode === null) await ended;
  }
}
