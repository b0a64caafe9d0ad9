// Interprets the service discovery settings: the registry with which this node registers itself,
// and the registry in which a service URL is looked up. Pure.

import { addressText, parseAddress } from '../../base/addresses.ts';
import { itemsOf } from '../../base/parse.ts';
import type { Framework, ServiceUrl } from '../../engine/transaction/index.ts';
import { type RegistryTarget, readSpringTarget, readTarget } from './registry-target.ts';
import type { Config } from './schema.ts';

/** The service registry of `discovery.target`, and the `endpoint` that this node registers. */
export interface OwnRegistry extends RegistryTarget {
  readonly framework: Framework;
  readonly endpoint: string;
}

const SPONGE_DRIVER = 'dtm-driver-sponge';
const DAPR_DRIVER = 'dtm-driver-dapr';
const DRIVERS: ReadonlyMap<string, Framework> = new Map([
  ['dtm-driver-gozero', 'gozero'],
  ['dtm-driver-kratos', 'kratos'],
  ['dtm-driver-ego', 'ego'],
  [SPONGE_DRIVER, 'kratos'],
  ['dtm-driver-springcloud', 'springcloud'],
]);
const NAMESPACES_MAX = 7;

/** The registry that `discovery.target` names. Undefined if there is none, or it is invalid. */
export function ownRegistryOf(config: Config): OwnRegistry | undefined {
  const registry = read(config);
  return typeof registry === 'string' ? undefined : registry;
}

export function discoveryProblems(config: Config): readonly string[] {
  const registry = read(config);
  const malformed = (['kubernetesApi', 'daprHttp', 'daprGrpc'] as const)
    .map((key) => [key, config.discovery[key]] as const)
    .filter(([, address]) => address !== '' && parseAddress(address) === undefined)
    .map(([key, address]) => `discovery.${key} must be host:port, not "${address.slice(0, 80)}"`);
  return typeof registry === 'string' ? [registry, ...malformed] : malformed;
}

/** Whether this is one of dtm's microservice drivers that Assent does not support. */
export function isUnknownDriver(driver: unknown): boolean {
  return (
    typeof driver === 'string' && !['', 'default', DAPR_DRIVER, ...DRIVERS.keys()].includes(driver)
  );
}

/**
 * These are only warnings, so that a dtm configuration with an unsupported registry still starts.
 */
export function discoveryWarnings(config: Config): readonly string[] {
  const { driver, target, daprHttp, daprGrpc } = config.discovery;
  const served = `the drivers that register are ${[...DRIVERS.keys()].join(', ')}`;
  if (driver === DAPR_DRIVER) {
    if (daprHttp !== '' || daprGrpc !== '') return [];
    return [
      `discovery.driver (MicroService.Driver) is ${DAPR_DRIVER}, but neither DAPR_HTTP_PORT nor DAPR_GRPC_PORT is set, so URLs with DAPR_ENV are rejected`,
    ];
  }
  if (target.startsWith('k8s:')) {
    return [
      'of discovery.target (MicroService.Target) only "namespaces" has an effect: k8s:// URLs are looked up at discovery.kubernetesApi, and clients find this node through its Service',
    ];
  }
  if (target !== '' && read(config) === undefined) {
    return [
      `discovery.target (MicroService.Target) has no effect, so this node does not register and clients will not find it there: ${served}`,
    ];
  }
  if (!isUnknownDriver(driver)) return [];
  return [
    `discovery.driver (MicroService.Driver) ${JSON.stringify(driver.slice(0, 80))} has no effect, and its URLs are rejected: ${served}`,
  ];
}

/**
 * The default settings, by path, from the environment variables of Consul, Kubernetes and Dapr. A
 * malformed one is skipped: Kubernetes sets DAPR_HTTP_PORT to a URL if a Service is called
 * dapr-http.
 */
export function discoveryDefaults(
  environment: Readonly<Record<string, string | undefined>>,
): ReadonlyMap<string, string> {
  const addressAt = (host: string | undefined, portVariable: string): string => {
    const address = addressText({ host: host ?? '', port: Number(environment[portVariable]) });
    return parseAddress(address) === undefined ? '' : address;
  };
  const api = addressAt(environment['KUBERNETES_SERVICE_HOST'], 'KUBERNETES_SERVICE_PORT');
  return new Map([
    ['discovery.consulToken', environment['CONSUL_HTTP_TOKEN']?.trim() ?? ''],
    ['discovery.consulTokenFile', environment['CONSUL_HTTP_TOKEN_FILE']?.trim() ?? ''],
    ['discovery.kubernetesApi', api],
    ['discovery.daprHttp', addressAt('127.0.0.1', 'DAPR_HTTP_PORT')],
    ['discovery.daprGrpc', addressAt('127.0.0.1', 'DAPR_GRPC_PORT')],
  ]);
}

/**
 * The namespaces in which `k8s:///name` is looked up. As with dtm's driver for the ego framework,
 * they are listed in the query of `discovery.target`.
 */
export function defaultNamespacesOf({ discovery: { target } }: Config): readonly string[] {
  const query = new URLSearchParams(/^k8s:[^?]*\?(.*)/.exec(target)?.[1]);
  const named = itemsOf(query.get('namespaces') ?? '').slice(0, NAMESPACES_MAX);
  return named.length === 0 ? ['default'] : named;
}

/**
 * The registry hosts (`host:port`) that these settings supply for a URL without hosts, or an error
 * message if there are none.
 */
export function configuredRegistryHostsOf(
  url: ServiceUrl,
  config: Config,
): readonly string[] | string {
  const { kubernetesApi, daprHttp, daprGrpc } = config.discovery;
  if (url.registry === 'k8s') {
    return kubernetesApi === ''
      ? 'it is looked up in Kubernetes, and this node has no discovery.kubernetesApi'
      : [kubernetesApi];
  }
  if (url.registry === 'dapr') {
    const sidecar = url.transport === 'http' ? daprHttp : daprGrpc;
    return sidecar === ''
      ? `it is called through the Dapr sidecar, and this node has no DAPR_${url.transport.toUpperCase()}_PORT`
      : [sidecar];
  }
  const registry = ownRegistryOf(config);
  if (registry !== undefined && (url.registry === 'own' || url.registry === registry.kind))
    return registry.members;
  const kind = { etcd: 'etcd', nacos: 'Nacos' }[url.registry as string] ?? 'registry';
  return `it is looked up in the ${kind} of discovery.target, and this node has none`;
}

function read(config: Config): OwnRegistry | string | undefined {
  const { driver } = config.discovery;
  const framework = DRIVERS.get(driver);
  // dtm's driver for the kratos framework allows line breaks in the target.
  const target = config.discovery.target.replace(/[\r\n]/g, '').trim();
  if (framework === undefined || target === '' || target.startsWith('k8s:')) return undefined;
  const isSpring = framework === 'springcloud';
  const parsedTarget = isSpring ? readSpringTarget(target) : readTarget(target, config.discovery);
  if (typeof parsedTarget === 'string') return parsedTarget;
  const service = parsedTarget.service || (driver === SPONGE_DRIVER ? 'dtmservice' : '');
  const port = isSpring ? config.listen.httpPort : config.listen.grpcPort;
  const endpoint = config.discovery.endpoint || ownEndpoint(config, port);
  if (service !== '' && endpoint === '') {
    return `discovery.endpoint must be set, because neither listen.advertisedAddress nor cluster.peers names the host of this node; for clients on this machine, that is 127.0.0.1:${port}`;
  }
  // go-zero substitutes one of the machine's addresses for a missing host.
  const fullEndpoint =
    framework === 'gozero' && parsedTarget.kind !== 'etcd' ? withAnyHost(endpoint) : endpoint;
  if (service !== '' && !isEndpoint(fullEndpoint, framework)) {
    return `discovery.endpoint must be the host:port at which clients reach the ${isSpring ? 'HTTP' : 'gRPC'} API of this node, not "${endpoint.slice(0, 80)}"`;
  }
  return { ...parsedTarget, service, framework, endpoint: fullEndpoint };
}

function withAnyHost(endpoint: string): string {
  return endpoint.replace(/^:(?=\d+$)/, '0.0.0.0:');
}

function ownEndpoint({ listen, cluster, node }: Config, port: number): string {
  const registry =
    parseAddress(listen.advertisedAddress) ?? cluster.peers.find(({ id }) => id === node.id);
  return registry === undefined ? '' : addressText({ host: registry.host, port });
}

/** kratos takes a list of URLs, one for each protocol. */
function isEndpoint(text: string, framework: Framework): boolean {
  const addresses =
    framework === 'kratos'
      ? itemsOf(text).map((url) => url.replace(/^\w+:\/\/|\?.*/g, ''))
      : [text];
  return addresses.length > 0 && addresses.every((one) => parseAddress(one) !== undefined);
}
