// A client for one etcd cluster, through its JSON gateway. It handles authentication, and obeys the
// egress policy (which addresses a node may connect to).

import type { OwnRegistry } from '../../../server/config/index.ts';
import { type Fields, INSTANCES_MAX, RegistryError, textOf } from '../registry.ts';
import { SIGN_IN_TIMEOUT_MS, Transport, type TransportDeps } from '../transport.ts';
import { type Entry, entriesOf, hasCode, readResponse } from './responses.ts';

export type ClientDeps = TransportDeps & Pick<OwnRegistry, 'account'>;

const SIGN_IN = 'auth/authenticate';

const encoded = (text: string): string => Buffer.from(text).toString('base64');

/** All methods reject with a RegistryError. */
export class EtcdClient {
  readonly #deps: ClientDeps;
  readonly #tokens = new Map<string, Promise<string>>();
  readonly #transport: Transport;

  constructor(deps: ClientDeps) {
    this.#deps = deps;
    this.#transport = new Transport('etcd', deps);
  }

  /**
   * `prefix` ends with a slash. The read is linearizable, so a partitioned member returns no stale
   * list.
   */
  async list(prefix: string): Promise<readonly Entry[]> {
    const end = `${prefix.slice(0, -1)}0`;
    const range = { key: encoded(prefix), range_end: encoded(end), limit: INSTANCES_MAX };
    return entriesOf(await this.#request('kv/range', range), INSTANCES_MAX);
  }

  async get(key: string): Promise<Entry | undefined> {
    return entriesOf(await this.#request('kv/range', { key: encoded(key) }), 1)[0];
  }

  async put({ key, value, lease }: Entry): Promise<void> {
    await this.#request('kv/put', { key: encoded(key), value: encoded(value), lease });
  }

  async grant(ttlSeconds: number): Promise<string> {
    const lease = textOf((await this.#request('lease/grant', { TTL: ttlSeconds }))['ID']);
    if (lease === '') throw new RegistryError('etcd has granted no lease');
    return lease;
  }

  /** Returns false if the lease has expired. */
  async renew(lease: string): Promise<boolean> {
    return Number(textOf((await this.#request('lease/keepalive', { ID: lease }))['TTL'])) > 0;
  }

  async revoke(lease: string): Promise<void> {
    try {
      await this.#request('lease/revoke', { ID: lease });
    } catch (error) {
      if (!hasCode(error, 'ETCD_LEASE_GONE')) throw error;
    }
  }

  /** Aborts the requests in flight. */
  close(): void {
    this.#transport.close();
  }

  #request(path: string, request: object): Promise<Fields> {
    return this.#transport.withFailover(async (member) => {
      try {
        return await this.#requestSignedIn(member, path, request);
      } catch (error) {
        // Drops the token, because an etcd that has lost its data hangs on an old one instead of
        // rejecting it.
        if (!hasCode(error, 'ETCD_FORBIDDEN', 'ETCD_LEASE_GONE')) this.#tokens.delete(member);
        throw error;
      }
    });
  }

  async #requestSignedIn(member: string, path: string, request: object): Promise<Fields> {
    const token = this.#tokenFor(member);
    try {
      return await this.#post(member, path, request, await token);
    } catch (error) {
      if (!hasCode(error, 'ETCD_NOT_SIGNED_IN') || this.#deps.account === undefined) throw error;
      if (this.#tokens.get(member) === token) this.#tokens.delete(member);
      return this.#post(member, path, request, await this.#tokenFor(member));
    }
  }

  #tokenFor(member: string): Promise<string> {
    const token = this.#tokens.get(member) ?? this.#signIn(member);
    this.#tokens.set(member, token);
    return token;
  }

  /** Returns an empty string if no token is needed. */
  async #signIn(member: string): Promise<string> {
    const { account } = this.#deps;
    if (account === undefined) return '';
    try {
      return textOf((await this.#post(member, SIGN_IN, account, ''))['token']);
    } catch (error) {
      if (hasCode(error, 'ETCD_NO_USERS')) return '';
      // Uncaches the rejected promise, so that later requests sign in again.
      this.#tokens.delete(member);
      throw error;
    }
  }

  async #post(member: string, path: string, request: object, token: string): Promise<Fields> {
    const { status, body } = await this.#transport.send(member, `/v3/${path}`, {
      method: 'POST',
      headers: token === '' ? {} : { authorization: token },
      body: JSON.stringify(request),
      ...(path === SIGN_IN && { timeoutMs: SIGN_IN_TIMEOUT_MS }),
    });
    return readResponse(member, status, body);
  }
}
