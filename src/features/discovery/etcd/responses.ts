// Parses the responses of etcd's JSON gateway. Pure.
//
// Invariant: no error quotes a response. A client can name any host as its etcd, and could
// otherwise read that host's responses through our errors (SSRF).

import { type Fields, fieldsOf, jsonIn, RegistryError, textOf } from '../registry.ts';

export interface Entry {
  readonly key: string;
  readonly value: string;
  /** The lease id has 64 bits, so it stays a string. It is empty if the entry has no lease. */
  readonly lease: string;
}

const MESSAGES = {
  ETCD_WRONG_PASSWORD: 'refuses the user or the password of discovery.target',
  ETCD_NOT_SIGNED_IN: 'wants a user and a password, which only the etcd of discovery.target gets',
  ETCD_NO_USERS: 'has no users',
  ETCD_FORBIDDEN: 'does not let the user of discovery.target use these keys',
  ETCD_COMMON_NAME: 'takes no client certificate with a common name at its JSON gateway',
  ETCD_LEASE_GONE: 'has lost the lease',
  ETCD_FULL: 'is out of space',
  ETCD_NO_LEADER: 'has no leader, or is overloaded',
} as const;
type EtcdErrorCode = keyof typeof MESSAGES;
const FINAL_CODES: readonly EtcdErrorCode[] = [
  'ETCD_FORBIDDEN',
  'ETCD_LEASE_GONE',
  'ETCD_WRONG_PASSWORD',
];

/**
 * The gRPC codes of these errors are too coarse, so etcd's own client matches these texts as well.
 */
const ERROR_PATTERNS: readonly (readonly [RegExp, EtcdErrorCode])[] = [
  [/authentication failed/, 'ETCD_WRONG_PASSWORD'],
  [/user name is empty|invalid auth token|revision .{1,20} is old/, 'ETCD_NOT_SIGNED_IN'],
  [/authentication is not enabled/, 'ETCD_NO_USERS'],
  [/: permission denied/, 'ETCD_FORBIDDEN'],
  [/CommonName of client/, 'ETCD_COMMON_NAME'],
  [/requested lease not found/, 'ETCD_LEASE_GONE'],
  [/database space exceeded/, 'ETCD_FULL'],
  [/etcdserver: (?:no leader|leader changed|request timed out|too many)/, 'ETCD_NO_LEADER'],
];

/**
 * The most JSON values to parse: twice as many as the longest valid list has. Without a limit,
 * parsing a megabyte of brackets would take 100 ms.
 */
const VALUES_MAX = 4_096;

class EtcdError extends RegistryError {
  override readonly name = 'EtcdError';
  readonly code: EtcdErrorCode | undefined;

  constructor(message: string, code: EtcdErrorCode | undefined) {
    super(message, code !== undefined && FINAL_CODES.includes(code));
    this.code = code;
  }
}

export function hasCode(error: unknown, ...codes: readonly EtcdErrorCode[]): boolean {
  return error instanceof EtcdError && codes.some((code) => code === error.code);
}

export function fieldsIn(json: string): Fields {
  return fieldsOf(jsonIn(json, VALUES_MAX));
}

/** @throws EtcdError */
export function readResponse(member: string, status: number, body: string): Fields {
  const envelope = fieldsIn(body);
  // The response of a streaming method is wrapped.
  const response = fieldsOf(envelope['result'] ?? envelope);
  // Without this check of the header, any web server would seem to report that a service has no
  // instances.
  if (status === 200 && response['header'] !== undefined) return response;
  const code = ERROR_PATTERNS.find(([text]) => text.test(body))?.[1];
  const message =
    code === undefined
      ? `answered ${status}, and not as the JSON gateway of etcd 3.4 or later does (enable-grpc-gateway)`
      : MESSAGES[code];
  throw new EtcdError(`etcd at ${member} ${message}`, code);
}

export function entriesOf({ kvs }: Fields, countMax: number): readonly Entry[] {
  const decoded = (base64: unknown): string => Buffer.from(textOf(base64), 'base64').toString();
  return (Array.isArray(kvs) ? kvs.slice(0, countMax) : [])
    .map(fieldsOf)
    .map(({ key, value, lease }) => ({
      key: decoded(key),
      value: decoded(value),
      lease: lease === '0' ? '' : textOf(lease),
    }));
}
