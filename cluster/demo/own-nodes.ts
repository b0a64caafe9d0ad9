// The nodes that the demo may call: those that the cluster scripts started. Another
// cluster may listen on the port of a node that is down.
//
// Invariant: after `doubt()`, nothing is sent until the process in the node's pid file is verified to
// own its port.

import { readFileSync } from 'node:fs';
// biome-ignore lint/correctness/useImportExtensions: listener.d.mts is only for the type checker
import { listensOn } from '../listener.mjs';

/** Without /proc, a check runs lsof, during which all clients of the demo stand still. */
const CHECK_EVERY_MS = 250;

export class DemoNode {
  readonly id: number;
  readonly url: string;
  readonly #port: number;
  readonly #pidFile: string;
  #believed = false;
  #nextCheckAtMs = 0;

  constructor(directory: string, id: number, port: number) {
    this.id = id;
    this.url = `http://127.0.0.1:${port}`;
    this.#port = port;
    this.#pidFile = `${directory}/node.pid`;
  }

  isOurs(): boolean {
    if (this.#believed || performance.now() < this.#nextCheckAtMs) return this.#believed;
    const pid = this.#pid();
    this.#believed = pid !== undefined && listensOn(pid, this.#port);
    if (!this.#believed) this.#nextCheckAtMs = performance.now() + CHECK_EVERY_MS;
    return this.#believed;
  }

  /** It did not respond, or is known to have exited. */
  doubt(): void {
    this.#believed = false;
  }

  #pid(): number | undefined {
    try {
      return Number(readFileSync(this.#pidFile, 'utf8'));
    } catch {
      return undefined; // it does not run
    }
  }
}

/** `list`: ID:PORT:FOLDER,… */
export function nodesOf(dataDirectory: string, list: string): readonly DemoNode[] {
  return list.split(',').map((entry) => {
    const [id, port, folder = ''] = entry.split(':');
    return new DemoNode(`${dataDirectory}/${folder}`, Number(id), Number(port));
  });
}
