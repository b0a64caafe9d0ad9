// Names of settings that earlier releases had. They still work, with a warning.

import { SCHEMA } from './schema.ts';

export interface DeprecatedKey {
  readonly advice: string;
  /** The setting that replaces it. Without one, it has no effect. */
  readonly path?: string;
  /** Undefined: the value is passed on as it is. */
  readonly convert?: (value: unknown) => unknown;
}

/** Unlike its successor, it leaves the HTTP API in plaintext. */
export const GRPC_CERTIFICATES_KEY = 'api.grpcTlsCertificatesFile';

/**
 * Converts a limit on steps to one on branch rows. A saga's step has two: its action and its
 * compensation.
 */
function rowsOfSteps(steps: unknown): number | undefined {
  const { min, max } = SCHEMA.transactions.rowsMax;
  if (!/^[1-9]\d*$/.test(String(steps))) return undefined;
  return Math.min(Math.max(2 * Number(steps), min), max);
}

function renamed(path: string, more = ''): DeprecatedKey {
  return { path, advice: `use ${path}${more}` };
}

export const DEPRECATED_KEYS: ReadonlyMap<string, DeprecatedKey> = new Map([
  [
    'api.stepsMax',
    {
      ...renamed(
        'transactions.rowsMax',
        `, with two rows for each step, up to ${SCHEMA.transactions.rowsMax.max}`,
      ),
      convert: rowsOfSteps,
    },
  ],
  [GRPC_CERTIFICATES_KEY, renamed('tls.certificatesFile', ', with tls.apis set to grpc')],
  ['api.grpcTlsPrivateKeyFile', renamed('tls.privateKeyFile')],
  ['api.grpcTlsClientAuthoritiesFile', renamed('tls.clientAuthoritiesFile')],
  ['etcd.driver', renamed('discovery.driver')],
  ['etcd.target', renamed('discovery.target')],
  ['etcd.endpoint', renamed('discovery.endpoint')],
  ['alerts.queueMax', { advice: 'it has no effect, because alerts are grouped by target' }],
  [
    'participants.grpcServiceConfig',
    { advice: 'it has no effect, because calls are spread over all addresses of a name' },
  ],
]);
