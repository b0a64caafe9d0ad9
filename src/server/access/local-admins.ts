// Decides whether a client on this machine is an admin without credentials. A loopback address is
// not enough, because every local user and proxy has one. So the OS user who owns the connection is
// looked up, once, when a request depends on it.

import type { Socket } from 'node:net';
import type { Config } from '../config/index.ts';
import type { Arrival } from '../listener/access-control.ts';
import { nonLocalReasonOf } from './arrival.ts';
import type { OwnerCheck } from './socket-owners.ts';

export class LocalAdmins {
  readonly #trustsAllUsers: boolean;
  readonly #check: OwnerCheck;
  /** Why each connection's owner is not trusted, or null if it is. */
  readonly #denials = new WeakMap<Socket, Promise<void> | string | null>();

  constructor({ security }: Config, check: OwnerCheck) {
    this.#trustsAllUsers = security.localAdmins === 'all';
    this.#check = check;
  }

  /** Looks up the connection's owner. Returns undefined if `denialOf` need not wait for that. */
  lookUp(arrival: Arrival): Promise<void> | undefined {
    const { socket } = arrival;
    if (this.#trustsAllUsers || nonLocalReasonOf(arrival) !== undefined) return undefined;
    const known = this.#denials.get(socket);
    if (known !== undefined) return known instanceof Promise ? known : undefined;
    const lookup = this.#check(socket).then((denial) => {
      this.#denials.set(socket, denial ?? null);
    });
    this.#denials.set(socket, lookup);
    return lookup;
  }

  /** Says why the client is not local, or undefined if it is. */
  denialOf(arrival: Arrival): string | undefined {
    const nonLocalReason = nonLocalReasonOf(arrival);
    if (nonLocalReason !== undefined || this.#trustsAllUsers) return nonLocalReason;
    const known = this.#denials.get(arrival.socket);
    if (known === null) return undefined;
    return typeof known === 'string' ? known : 'the owner of its connection is not known';
  }
}
