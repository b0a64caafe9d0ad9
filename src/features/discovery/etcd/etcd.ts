// etcd as a service registry.
//
// Invariant: this node's entry always has an etcd lease. So a dead node's entry expires, and a
// write that arrives after the node has deregistered fails.

import type { ServiceUrl } from '../../../engine/transaction/index.ts';
import type { OwnRegistry } from '../../../server/config/index.ts';
import type { Instance } from '../../../server/participants/discovery/directory.ts';
import type { Registry, RegistryEntry } from '../registry.ts';
import { type ClientDeps, EtcdClient } from './client.ts';
import { entryOf, instancesOf, prefixOf } from './layouts.ts';

/** go-zero uses the same lease time. */
const LEASE_S = 10;

export class Etcd implements Registry {
  readonly #client: EtcdClient;

  constructor(deps: ClientDeps) {
    this.#client = new EtcdClient(deps);
  }

  async find(url: ServiceUrl): Promise<readonly Instance[]> {
    return instancesOf(url, await this.#client.list(prefixOf(url)));
  }

  ownEntry(own: OwnRegistry): RegistryEntry {
    const client = this.#client;
    let leaseId: string | undefined;
    /** The lease with which the entry was last written. */
    let writtenWith: string | undefined;
    return {
      renewOrRegister: async (isWanted) => {
        let lease = leaseId;
        if (lease === undefined || !(await client.renew(lease)))
          lease = await client.grant(LEASE_S);
        const entry = entryOf(own, lease);
        const isRegistered =
          writtenWith === lease && (await client.get(entry.key))?.value === entry.value;
        if (isRegistered || !isWanted()) return false;
        leaseId = lease;
        await client.put(entry);
        writtenWith = lease;
        return true;
      },
      deregister: async () => {
        const lease = leaseId;
        if (lease === undefined) return false;
        leaseId = undefined;
        await client.revoke(lease);
        return true;
      },
    };
  }

  close(): void {
    this.#client.close();
  }
}
