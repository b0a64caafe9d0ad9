// A node's use of service registries such as Consul: it registers itself so that clients find it,
// and looks up the services that branch URLs name (docs/reference/registries.md).
//
// The rest of this folder is loaded lazily.

import { parseServiceUrl } from '../../engine/transaction/index.ts';
import { type Config, ownRegistryOf } from '../../server/config/index.ts';
import type { Directory, Instance } from '../../server/participants/discovery/directory.ts';
import type { LookupDeps, Lookups } from './lookups.ts';
import type { Registration } from './registration.ts';

export class Discovery implements Directory {
  readonly refreshMs = 1_000;
  readonly #config: Config;
  readonly #deps: LookupDeps;
  #loading: Promise<Lookups> | undefined;
  #registration: Registration | undefined;
  #hasDeregistered = false;

  constructor(config: Config, deps: LookupDeps) {
    this.#config = config;
    this.#deps = deps;
  }

  /** Whether the target service's address is a service discovery URL. */
  lists(target: string): boolean {
    return parseServiceUrl(target) !== undefined;
  }

  async find(target: string): Promise<readonly Instance[]> {
    const url = parseServiceUrl(target);
    return url === undefined ? [] : (await this.#lookups()).find(url);
  }

  /**
   * Keeps the node registered while it is ready, if its settings ask for that. Does not wait for
   * the registry to respond.
   */
  async register(isReady: () => boolean): Promise<void> {
    const own = ownRegistryOf(this.#config);
    if (own === undefined || own.service === '') return;
    const ownEntry = (await this.#lookups()).ownEntry();
    const { Registration } = await import('./registration.ts');
    if (ownEntry === undefined || this.#hasDeregistered) return;
    this.#registration = new Registration({ ...this.#deps, ownEntry, own, isReady });
    this.#registration.start();
  }

  /** Deregisters the node. Lookups keep working, for the calls that a stopping node makes. */
  async deregister(): Promise<void> {
    this.#hasDeregistered = true;
    await this.#registration?.stop();
  }

  async close(): Promise<void> {
    (await this.#loading)?.close();
  }

  #lookups(): Promise<Lookups> {
    this.#loading ??= import('./lookups.ts').then(
      ({ Lookups }) => new Lookups(this.#config, this.#deps),
    );
    return this.#loading;
  }
}
