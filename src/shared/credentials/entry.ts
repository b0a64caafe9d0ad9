// Validates a credentials entry: the credentials for calls to one target service. Cluster nodes and
// workflow workers share this code. Pure.

import type { OAuth2Client } from './access-tokens.ts';
import { HEADER_VALUE } from './rules.ts';
import { lenientPath } from './scope.ts';

export type SecretSource = { readonly file: string } | { readonly env: string };

/** `value` is for a header that is not secret. `prefix` precedes the value, such as `Bearer`. */
export type HeaderCredential = (SecretSource | { readonly value: string }) & {
  readonly prefix?: string;
  /** `false` keeps the value of a file or a variable in responses, as an account id needs. */
  readonly secret?: boolean;
};

export interface ClientCertificate {
  readonly certificatesFile: string;
  readonly privateKeyFile: string;
  /** The CAs of the service. Default: Node's. */
  readonly authoritiesFile?: string;
}

export interface TargetCredentials {
  /** An origin such as `https://api.stripe.com`, or `host:port` for gRPC. */
  readonly target: string;
  /** Limits the entry to a path, in whole segments, such as `/v1`. Default: the whole target. */
  readonly pathPrefix?: string;
  /** These headers replace a call's own headers of the same name. */
  readonly headers?: Readonly<Record<string, HeaderCredential>>;
  readonly oauth2?: OAuth2Client & { readonly clientSecret: SecretSource };
  readonly clientCertificate?: ClientCertificate;
}

type Fields = Readonly<Record<string, unknown>>;

/** How the entries of cluster nodes and of workflow workers differ. */
export interface EntryRules {
  readonly moreFields: readonly string[];
  /** Normalizes a target for comparison with calls. Returns undefined if it is invalid. */
  readonly targetOf: (text: string) => string | undefined;
}

export class InvalidEntryError extends Error {}

export const ENTRIES_MAX = 256;
const HEADERS_MAX = 16;
const TEXT_LENGTH_MAX = 2_048;

const ENTRY_FIELDS = ['target', 'pathPrefix', 'headers', 'oauth2', 'clientCertificate'];
const OAUTH2_OPTIONAL_STRINGS = ['scope', 'audience', 'resource'];
const OAUTH2_FIELDS = [
  'tokenUrl',
  'clientId',
  'clientSecret',
  ...OAUTH2_OPTIONAL_STRINGS,
  'authMethod',
];
const HEADER_FIELDS = ['file', 'env', 'value', 'prefix', 'secret'];
const CERTIFICATE_FIELDS = ['certificatesFile', 'privateKeyFile', 'authoritiesFile'];
const SOURCE_FORM = 'must be {file: PATH} or {env: NAME}';
const HEADER_FORM = `${SOURCE_FORM}, or {value: TEXT} for what is no secret`;

export const ORIGIN = /^https?:\/\/[^/\\?#@*\s]+\/?$/i;
export const GRPC_TARGET = /^[^/\\?#@*\s]+:\d+$/;
const PREFIX = /^(?:\/[\w.~:@=+,-]+)*\/?$/;
const HEADER_NAME = /^[\w.-]{1,128}$/;
/**
 * Headers that an entry must not set, because Assent sets them or they describe the body. A fixed
 * idempotency key would make a provider treat all charges as the same one.
 */
const RESERVED_HEADER =
  /^(?:(?:assent|dtm|grpc|proxy|content)-.*|.*-bin|user-agent|accept-encoding|http2-settings|dapr-app-id|idempotency-key|__proto__)$/i;
const CONNECTION_HEADER =
  /^(?:connection|expect|host|keep-alive|te|trailer|transfer-encoding|upgrade)$/i;

/** Validates the entry, and normalizes its `target` and `pathPrefix`. @throws InvalidEntryError */
export function checkedEntry(
  value: unknown,
  path: string,
  { moreFields, targetOf }: EntryRules,
): TargetCredentials & { readonly pathPrefix: string } {
  const fields = fieldsOf(value, path, [...ENTRY_FIELDS, ...moreFields]);
  const { target: text, pathPrefix = '', headers = {}, oauth2, clientCertificate } = fields;
  const target = isBoundedString(text) ? targetOf(text) : undefined;
  ensure(
    target !== undefined,
    `${path}.target`,
    'must be like https://host or, for gRPC, host:port; a path goes into pathPrefix',
  );
  ensure(
    isPathPrefix(pathPrefix),
    `${path}.pathPrefix`,
    'must be a plain path like /v1/charges, without wildcards, escapes or dot segments',
  );
  const names = checkHeaders(headers, `${path}.headers`);
  if (oauth2 !== undefined) {
    checkOAuth2(oauth2, `${path}.oauth2`);
    ensure(!names.has('authorization'), path, 'cannot have oauth2 and an Authorization header');
  }
  if (clientCertificate !== undefined)
    checkCertificate(clientCertificate, `${path}.clientCertificate`, target);
  const hasAny = names.size > 0 || (oauth2 ?? clientCertificate) !== undefined;
  ensure(hasAny, path, 'needs headers, oauth2 or a clientCertificate');
  return { ...fields, target, pathPrefix: pathPrefix.replace(/\/$/, '') };
}

export function ensure(holds: boolean, path: string, rule: string): asserts holds {
  if (!holds) throw new InvalidEntryError(`${path} ${rule}`);
}

export function isBoundedString(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && value.length <= TEXT_LENGTH_MAX;
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function fieldsOf(value: unknown, path: string, known: readonly string[]): Fields {
  ensure(isObject(value), path, `must be an object with fields of ${known.join(', ')}`);
  const unknown = Object.keys(value).find((name) => !known.includes(name));
  ensure(
    unknown === undefined,
    `${path}:`,
    `unknown field "${unknown ?? ''}"; there are ${known.join(', ')}`,
  );
  return value;
}

function isPathPrefix(value: unknown): value is string {
  return (
    value === '' ||
    (isBoundedString(value) && PREFIX.test(value) && lenientPath(value) !== undefined)
  );
}

/** Returns the header names in lower case. */
function checkHeaders(headers: unknown, path: string): ReadonlySet<string> {
  ensure(isObject(headers), path, 'must be an object');
  const names = new Set<string>();
  for (const [name, source] of Object.entries(headers)) {
    ensure(HEADER_NAME.test(name), path, 'has a name that cannot be sent');
    const fieldPath = `${path}.${name}`;
    ensure(!RESERVED_HEADER.test(name) && !CONNECTION_HEADER.test(name), fieldPath, 'is reserved');
    ensure(!names.has(name.toLowerCase()), fieldPath, 'is given twice');
    names.add(name.toLowerCase());
    checkHeader(source, fieldPath);
  }
  ensure(names.size <= HEADERS_MAX, path, `must be at most ${HEADERS_MAX}`);
  return names;
}

function checkHeader(source: unknown, path: string): void {
  ensure(isObject(source), path, HEADER_FORM);
  const { file, env, value, prefix, secret } = fieldsOf(source, path, HEADER_FIELDS);
  ensure(typeof (secret ?? false) === 'boolean', `${path}.secret`, 'must be true or false');
  ensure(secret !== true || value === undefined, path, `is a secret, so it ${SOURCE_FORM}`);
  for (const [name, text] of Object.entries({ value, prefix }))
    ensure(!/^(?:number|boolean)$/.test(typeof text), `${path}.${name}`, 'must be text, in quotes');
  const isPrintable = (one: unknown = ''): boolean =>
    one === '' || (isBoundedString(one) && HEADER_VALUE.test(one));
  ensure(
    value === undefined ? isSource(file, env) : (file ?? env) === undefined,
    path,
    HEADER_FORM,
  );
  ensure(
    isPrintable(value) && isPrintable(prefix),
    path,
    `must be printable ASCII text of at most ${TEXT_LENGTH_MAX} characters`,
  );
}

function isSource(file: unknown, env: unknown): boolean {
  return file === undefined ? isBoundedString(env) : isBoundedString(file) && env === undefined;
}

function checkOAuth2(oauth2: unknown, path: string): void {
  const fields = fieldsOf(oauth2, path, OAUTH2_FIELDS);
  const { tokenUrl, clientSecret, authMethod = 'client_secret_basic' } = fields;
  ensure(
    isBoundedString(tokenUrl) && isTokenUrl(tokenUrl),
    `${path}.tokenUrl`,
    'must be an http:// or https:// URL without a user',
  );
  checkStringFields(fields, path, ['clientId'], OAUTH2_OPTIONAL_STRINGS);
  const fieldPath = `${path}.clientSecret`;
  ensure(isObject(clientSecret), fieldPath, SOURCE_FORM);
  const { file, env } = fieldsOf(clientSecret, fieldPath, ['file', 'env']);
  ensure(isSource(file, env), fieldPath, SOURCE_FORM);
  ensure(
    authMethod === 'client_secret_basic' || authMethod === 'client_secret_post',
    `${path}.authMethod`,
    'must be client_secret_basic or client_secret_post',
  );
}

function isTokenUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password } = new URL(text);
  return /^https?:$/.test(protocol) && username === '' && password === '';
}

function checkCertificate(certificate: unknown, path: string, target: string): void {
  const fields = fieldsOf(certificate, path, CERTIFICATE_FIELDS);
  checkStringFields(fields, path, ['certificatesFile', 'privateKeyFile'], ['authoritiesFile']);
  ensure(!target.startsWith('http://'), path, 'needs an https:// or gRPC target');
}

function checkStringFields(
  fields: Fields,
  path: string,
  required: readonly string[],
  optional: readonly string[],
): void {
  for (const name of [...required, ...optional.filter((one) => fields[one] !== undefined)])
    ensure(
      isBoundedString(fields[name]),
      `${path}.${name}`,
      `must be text of 1 to ${TEXT_LENGTH_MAX} characters`,
    );
}
