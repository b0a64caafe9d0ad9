// Checks the option `targets` of a client (docs/client.md "Credentials of targets"). Pure.
//
// Invariant: an error names the option and never quotes its value, which may be a secret.

import { UsageError } from '../errors.ts';
import { checkFields, type FieldsOf } from '../given.ts';
import type { SecretSource } from './secret.ts';
import type { OAuth2Client } from './shared/access-tokens.ts';
import {
  ENTRIES_MAX,
  HEADER_NAME,
  HEADER_VALUE,
  HEADERS_MAX,
  isPathPrefix,
  isTokenUrl,
  RESERVED_HEADER,
} from './shared/rules.ts';

/** `value` is for what is no secret. `prefix`: such as `Bearer`. */
export type HeaderCredential = (SecretSource | { readonly value: string }) & {
  readonly prefix?: string;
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
  /** Whole segments, such as `/v1`. Default: the whole target. */
  readonly pathPrefix?: string;
  /** They replace a call's own headers of the same name. */
  readonly headers?: Readonly<Record<string, HeaderCredential>>;
  readonly oauth2?: OAuth2Client & { readonly clientSecret: SecretSource };
  readonly clientCertificate?: ClientCertificate;
}

const FIELDS: FieldsOf<TargetCredentials> = {
  target: true,
  pathPrefix: true,
  headers: true,
  oauth2: true,
  clientCertificate: true,
};
const HEADER_FIELDS = { file: true, env: true, value: true, prefix: true } as const;
const OAUTH2_FIELDS: FieldsOf<Required<TargetCredentials>['oauth2']> = {
  tokenUrl: true,
  clientId: true,
  clientSecret: true,
  scope: true,
  audience: true,
  resource: true,
  authMethod: true,
};
const CERTIFICATE_FIELDS: FieldsOf<ClientCertificate> = {
  certificatesFile: true,
  privateKeyFile: true,
  authoritiesFile: true,
};
const ORIGIN = /^https?:\/\/[^/\\?#@*\s]+\/?$/i;
const GRPC_TARGET = /^[^/\\?#@*\s]+:\d+$/;
const CONNECTION_HEADER =
  /^(?:connection|expect|host|keep-alive|te|trailer|transfer-encoding|upgrade)$/i;

function demand(holds: boolean, option: string, rule: string): void {
  if (!holds) throw new UsageError(`${option} ${rule}`);
}

function fieldsOf(
  given: unknown,
  option: string,
  known?: Readonly<Record<string, true>>,
): Readonly<Record<string, unknown>> {
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given);
  const form = known === undefined ? '' : ` with fields of ${Object.keys(known).join(', ')}`;
  demand(isObject, option, `must be an object${form}`);
  if (known !== undefined) checkFields(given as object, option, known);
  return given as Readonly<Record<string, unknown>>;
}

/** With `target` and `pathPrefix` as calls are compared with them. @throws UsageError */
export function checkedTargets(
  given: readonly TargetCredentials[],
): readonly (TargetCredentials & { readonly pathPrefix: string })[] {
  const isList: boolean = Array.isArray(given);
  demand(isList && given.length <= ENTRIES_MAX, 'targets', `must list at most ${ENTRIES_MAX}`);
  const seen = new Set<string>();
  return given.map((entry, at) => {
    const option = `targets[${at}]`;
    checkEntry(entry, option);
    const isHttp = ORIGIN.test(entry.target);
    const target = isHttp ? new URL(entry.target).origin : entry.target.toLowerCase();
    const pathPrefix = (entry.pathPrefix ?? '').replace(/\/$/, '');
    demand(!seen.has(target + pathPrefix), option, 'has the target and prefix of an earlier one');
    seen.add(target + pathPrefix);
    return { ...entry, target, pathPrefix };
  });
}

function checkEntry(entry: unknown, option: string): void {
  const fields = fieldsOf(entry, option, FIELDS);
  const { target, pathPrefix = '', headers = {}, oauth2, clientCertificate } = fields;
  const text = typeof target === 'string' ? target : '';
  demand(
    ORIGIN.test(text) ? URL.canParse(text) : GRPC_TARGET.test(text),
    `${option}.target`,
    'must be like https://host or, for gRPC, host:port; a path goes into pathPrefix',
  );
  demand(
    typeof pathPrefix === 'string' && isPathPrefix(pathPrefix),
    `${option}.pathPrefix`,
    'must be a plain path like /v1/charges, without wildcards, escapes or dot segments',
  );
  const names = checkHeaders(headers, `${option}.headers`);
  if (oauth2 !== undefined) {
    checkOAuth2(oauth2, `${option}.oauth2`);
    demand(!names.has('authorization'), option, 'cannot have oauth2 and an Authorization header');
  }
  if (clientCertificate !== undefined) {
    const place = `${option}.clientCertificate`;
    const files = fieldsOf(clientCertificate, place, CERTIFICATE_FIELDS);
    for (const name of ['certificatesFile', 'privateKeyFile'])
      demand(typeof files[name] === 'string', `${place}.${name}`, 'must be a path');
    demand(!/^http:\/\//i.test(text), place, 'needs an https:// or gRPC target');
  }
  const hasAny = names.size > 0 || (oauth2 ?? clientCertificate) !== undefined;
  demand(hasAny, option, 'needs headers, oauth2 or a clientCertificate');
}

/** Returns their names in lower case. */
function checkHeaders(headers: unknown, option: string): ReadonlySet<string> {
  const names = new Set<string>();
  for (const [name, source] of Object.entries(fieldsOf(headers, option))) {
    demand(HEADER_NAME.test(name), option, 'has a name that cannot be sent');
    const place = `${option}.${name}`;
    demand(!RESERVED_HEADER.test(name) && !CONNECTION_HEADER.test(name), place, 'is reserved');
    demand(!names.has(name.toLowerCase()), place, 'is given twice');
    names.add(name.toLowerCase());
    const { file, env, value, prefix } = fieldsOf(source, place, HEADER_FIELDS);
    const sources = [file, env, value].filter((one) => one !== undefined);
    demand(sources.length === 1, place, 'needs exactly one of file, env and value');
    const isPrintable = (one: unknown = ''): boolean =>
      typeof one === 'string' && HEADER_VALUE.test(one);
    demand(isPrintable(value) && isPrintable(prefix), place, 'must be printable ASCII');
  }
  demand(names.size <= HEADERS_MAX, option, `must be at most ${HEADERS_MAX}`);
  return names;
}

function checkOAuth2(oauth2: unknown, option: string): void {
  const fields = fieldsOf(oauth2, option, OAUTH2_FIELDS);
  const { tokenUrl, clientId, authMethod = 'client_secret_basic' } = fields;
  demand(
    typeof tokenUrl === 'string' && isTokenUrl(tokenUrl),
    `${option}.tokenUrl`,
    'must be an http:// or https:// URL without a user',
  );
  demand(typeof clientId === 'string' && clientId !== '', `${option}.clientId`, 'must be text');
  for (const name of ['scope', 'audience', 'resource'])
    demand(typeof (fields[name] ?? '') === 'string', `${option}.${name}`, 'must be text');
  demand(
    authMethod === 'client_secret_basic' || authMethod === 'client_secret_post',
    `${option}.authMethod`,
    'must be client_secret_basic or client_secret_post',
  );
}
