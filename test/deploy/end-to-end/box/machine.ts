// A machine in a box: its own processes, network, cgroup and file system.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { firstLine, NAMESPACES, quote, Shell } from './shell.ts';

/** What runs as process 1. `bare` starts nothing. */
export type Init = 'systemd' | 'bare';

const SCRIPT = readFileSync(join(import.meta.dirname, 'machine.sh'), 'utf8');

/** Moves into a cgroup of the machine, and then into its namespaces. */
const ENTER = `
  mkdir -p "/run/cgroup/$0/guest" && echo $$ > "/run/cgroup/$0/guest/cgroup.procs" &&
  exec nsenter ${NAMESPACES} --target "$(cat "/run/machines/$0/pid")" env HOME=/root "$@"`;

export class Machine extends Shell {
  readonly name: string;
  readonly address: string;
  readonly #box: Shell;
  readonly #number: number;
  readonly #init: Init;
  #ended: Promise<unknown> = Promise.resolve();

  /** Use `Box.machine`. */
  constructor(box: Shell, intoBox: readonly string[], name: string, number: number, init: Init) {
    super([...intoBox, 'sh', '-c', ENTER, name]);
    this.name = name;
    this.address = `10.200.0.${number}`;
    this.#box = box;
    this.#number = number;
    this.#init = init;
  }

  /** Resolves when systemd, if there is one, has started all units. */
  async boot(): Promise<void> {
    const cgroup = `/run/cgroup/${this.name}`;
    const init = this.#box.spawn(`
      [[ ! -e ${cgroup} ]] || find ${cgroup} -depth -type d -delete
      mkdir ${cgroup}
      echo $$ > ${cgroup}/cgroup.procs
      exec unshare ${NAMESPACES} --fork --kill-child \\
        bash --norc -c ${quote(SCRIPT)} machine.sh ${this.name} ${this.#number} ${this.#init}`);
    this.#ended = once(init, 'close');
    await this.#box.write(`/run/machines/${this.name}/pid`, await firstLine(init));
    if (this.#init === 'bare') return;
    await this.run(`
      until [[ -S /run/systemd/private ]]; do sleep 0.1; done
      systemctl is-system-running --wait || true`);
  }

  /** Kills all its processes at once. Its files stay. */
  async powerOff(): Promise<void> {
    await this.#box.run(`kill -KILL "$(cat /run/machines/${this.name}/pid)"`);
    await this.#ended;
  }
}
