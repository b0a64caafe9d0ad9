// How the Go frameworks go-zero, kratos and ego register a service instance in etcd
// (docs/reference/etcd.md). Pure.
//
// Invariant: only an entry that has the whole shape of a registration becomes an instance. A client
// chooses the keys that are read, and the address of an instance appears in errors, so a password
// such as `admin:1234` must not be mistaken for an address.

import { itemsOf } from '../../../base/parse.ts';
import type { Framework } from '../../../engine/transaction/index.ts';
import type { Instance } from '../../../server/participants/discovery/directory.ts';
import { DEFAULT_WEIGHT, distinct, fieldsOf, grpcAddressIn, instanceAt } from '../registry.ts';
import { type Entry, fieldsIn } from './responses.ts';

interface Layout {
  /** The common prefix of the keys of all instances. */
  prefix(service: string): string;
  /** `id` is the rest of the key. */
  write(service: string, endpoint: string, lease: string): { id: string; value: string };
  read(service: string, id: string, entry: Entry): Instance | undefined;
}

const LAYOUTS: Readonly<Record<Exclude<Framework, 'springcloud'>, Layout>> = {
  gozero: {
    prefix: (service) => `${service}/`,
    write: (_service, endpoint, lease) => ({ id: lease, value: endpoint }),
    read: (_service, id, { value, lease }) =>
      /^\d+$/.test(id) && lease !== '' ? instanceAt(value) : undefined,
  },
  kratos: {
    prefix: (service) => `/microservices/${service}/`,
    write: (name, endpoint, id) => {
      const endpoints = itemsOf(endpoint).map((one) =>
        one.includes('://') ? one : `grpc://${one}`,
      );
      return { id, value: JSON.stringify({ id, name, version: '', metadata: null, endpoints }) };
    },
    read: (service, _id, { value }) => {
      const { name, endpoints, metadata } = fieldsIn(value);
      if (name !== service || !Array.isArray(endpoints)) return undefined;
      return instanceAt(grpcAddressIn(endpoints), fieldsOf(metadata)['weight']);
    },
  },
  ego: {
    prefix: (service) => `/ego/${service}/providers/grpc://`,
    write: (name, address) => {
      // In ego, kind 1 means a service provider.
      const usual = { weight: DEFAULT_WEIGHT, enable: true, healthy: true, metadata: {}, kind: 1 };
      return { id: address, value: JSON.stringify({ name, scheme: 'grpc', address, ...usual }) };
    },
    read: (_service, _id, { value }) => {
      const { address, weight } = fieldsIn(value);
      return instanceAt(address, weight);
    },
  },
};

interface Service {
  readonly framework: Framework;
  readonly service: string;
}

function layoutOf(framework: Framework): Layout {
  if (framework === 'springcloud') throw new Error('Spring Cloud has no layout in etcd');
  return LAYOUTS[framework];
}

export function prefixOf({ framework, service }: Service): string {
  return layoutOf(framework).prefix(service);
}

export function entryOf(own: Service & { readonly endpoint: string }, lease: string): Entry {
  const { id, value } = layoutOf(own.framework).write(own.service, own.endpoint, lease);
  return { key: prefixOf(own) + id, value, lease };
}

export function instancesOf(wanted: Service, entries: readonly Entry[]): readonly Instance[] {
  const layout = layoutOf(wanted.framework);
  const idAt = prefixOf(wanted).length;
  return distinct(
    entries.map((entry) => layout.read(wanted.service, entry.key.slice(idAt), entry)),
  );
}
