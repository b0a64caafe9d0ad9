// Finds the ready pods of a Kubernetes Service from its EndpointSlices, as the go-zero framework
// does.
//
// Invariant: the service account's token goes only to discovery.kubernetesApi, verified by the
// account's CA. A service URL chooses a namespace and a name, never a host.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ServiceUrl } from '../../engine/transaction/index.ts';
import type { Instance } from '../../server/participants/discovery/directory.ts';
import { certificatesInPem } from '../../shared/pem.ts';
import {
  distinct,
  type Fields,
  fieldsOf,
  INSTANCES_MAX,
  instanceOn,
  jsonIn,
  listOf,
  type Registry,
  RegistryError,
  textOf,
} from './registry.ts';
import { Transport, type TransportDeps } from './transport.ts';

interface KubernetesDeps extends TransportDeps {
  readonly accountDirectory: string;
  /** The namespaces to search if a URL names none. */
  readonly namespaces: readonly string[];
}

interface Page {
  readonly slices: readonly Fields[];
  /** The continuation token, which is empty on the last page. */
  readonly next: string;
}

/** Each slice has up to 100 pods. */
const SLICES_PER_PAGE = 8;
const PAGES_MAX = 32;

export class Kubernetes implements Registry {
  readonly #transport: Transport;
  readonly #deps: KubernetesDeps;

  constructor(deps: KubernetesDeps) {
    this.#transport = new Transport('Kubernetes', deps);
    this.#deps = deps;
  }

  async find({ service, scope }: ServiceUrl): Promise<readonly Instance[]> {
    const namespaces = scope.namespace === undefined ? this.#deps.namespaces : [scope.namespace];
    const found = namespaces.map((one) => this.#instancesOf(one, service, scope.port));
    return distinct((await Promise.all(found)).flat());
  }

  close(): void {
    this.#transport.close();
  }

  /** Only `continue` tells whether there are more slices: a page may be short, or empty. */
  async #instancesOf(
    namespace: string,
    service: string,
    port: string | undefined,
  ): Promise<readonly Instance[]> {
    const instances: Instance[] = [];
    const portNames = new Set<string>();
    let position = '';
    for (let count = 0; count < PAGES_MAX; count += 1) {
      const page = await this.#pageOf(namespace, service, position);
      for (const slice of page.slices) {
        for (const { name } of tcpPortsOf(slice)) portNames.add(textOf(name));
        instances.push(...instancesIn(slice, port));
      }
      // A slice lists its ports in no order, so the first could be the one for metrics.
      if (port === undefined && portNames.size > 1) {
        throw new RegistryError(
          `the Service has several ports, so the URL must name one: k8s://${namespace}/${service}:PORT`,
        );
      }
      position = page.next;
      if (position === '' || instances.length >= INSTANCES_MAX) return instances;
    }
    if (instances.length > 0) return instances;
    throw new RegistryError(`no pod is ready in the first ${PAGES_MAX} pages of EndpointSlices`);
  }

  async #pageOf(namespace: string, service: string, position: string): Promise<Page> {
    // Read for every request, because the kubelet rotates the token.
    const [token, cas] = await Promise.all([this.#read('token'), this.#read('ca.crt')]);
    // A file without a certificate is passed on, so that TLS trusts nobody.
    const ca = certificatesInPem(cas).blocks.join('') || cas;
    const query = new URLSearchParams({
      labelSelector: `kubernetes.io/service-name=${service}`,
      limit: String(SLICES_PER_PAGE),
      ...(position !== '' && { continue: position }),
    });
    const path = `/apis/discovery.k8s.io/v1/namespaces/${encodeURIComponent(namespace)}/endpointslices?${String(query)}`;
    const request = { headers: { authorization: `Bearer ${token}` }, tls: { ca } };
    return this.#transport.withFailover(async (member) => {
      const { status, body } = await this.#transport.send(member, path, request);
      const { kind, items, metadata } = fieldsOf(jsonIn(body));
      if (status === 200 && kind === 'EndpointSliceList') {
        return { slices: listOf(items), next: textOf(fieldsOf(metadata)['continue']) };
      }
      const message = {
        401: "refuses the token of this node's service account",
        403: `does not let this node's service account list endpointslices.discovery.k8s.io in ${namespace}`,
      }[status];
      throw this.#transport.error(
        member,
        message ?? `answered ${status}, and with no EndpointSlices`,
      );
    });
  }

  async #read(name: string): Promise<string> {
    const path = join(this.#deps.accountDirectory, name);
    const text = await readFile(path, 'utf8').catch((error: unknown) => {
      const { code } = error as NodeJS.ErrnoException;
      throw new RegistryError(`${path} cannot be read (${code}); mount a service account there`);
    });
    // Reject an empty file: with an empty ca.crt, TLS would trust the public CAs with the token.
    if (text.trim() === '') throw new RegistryError(`${path} is empty`);
    return text.trim();
  }
}

function tcpPortsOf(slice: Fields): readonly Fields[] {
  return listOf(slice['ports']).filter(({ protocol = 'TCP' }) => protocol === 'TCP');
}

/** `port` is that of the pods, not that of the Service. */
function instancesIn(slice: Fields, port: string | undefined): readonly Instance[] {
  const [only] = tcpPortsOf(slice);
  // Prefer IPv4, because the pods of a dual-stack Service are listed once for each address family.
  const priority = slice['addressType'] === 'IPv6' ? 1 : 0;
  return listOf(slice['endpoints']).flatMap(({ addresses, conditions }) => {
    if (fieldsOf(conditions)['ready'] === false || !Array.isArray(addresses)) return [];
    const instance = instanceOn(addresses[0], port ?? only?.['port']);
    return instance === undefined ? [] : { ...instance, priority };
  });
}
