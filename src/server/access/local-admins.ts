// Decides whether a client on this machine is an admin without credentials. A loopback address is
// not enough, because every local user and proxy has one. So the OS user who owns the connection is
// looked up, once, when a request depends on it.

import type { Socket } from 'node:net';
import type { Config } from '../config/index.ts';
import type { RequestHead } from '../listener/access-control.ts';
import { nonLocalReasonOf } from './request-head.ts';
import type { OwnerCheck } from './socket-owners.ts';

/** Decides whether a loopback client is an admin without credentials, by its OS user. */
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
  lookUp(head: RequestHead): Promise<void> | undefined {
    const { socket } = head;
    if (this.#trustsAllUsers || nonLocalReasonOf(head) !== undefined) return undefined;
    const known = this.#denials.get(socket);
    if (known !== undefined) return known instanceof Promise ? known : undefined;
    const lookup = this.#check(socket).then((denial) => {
      this.#denials.set(socket, denial ?? null);
    });
    this.#denials.set(socket, lookup);
    return lookup;
  }

  /** Why the client is not trusted as a local admin, or undefined if it is. */
  denialOf(head: RequestHead): string | undefined {
    const nonLocalReason = nonLocalReasonOf(head);
    if (nonLocalReason !== undefined || this.#trustsAllUsers) return nonLocalReason;
    const known = this.#denials.get(head.socket);
    if (known === null) return undefined;
    return typeof known === 'string' ? known : 'the owner of its connection is not known';
  }
}
