// Parses the file of `participants.credentialsFile` (docs/operations/credentials.md). Pure.
//
// Invariant: an error names a place in the file, and never quotes a value.

import { parseDocument } from 'yaml';
import { z } from 'zod';
import {
  ENTRIES_MAX,
  HEADER_NAME,
  HEADER_VALUE,
  HEADERS_MAX,
  isPathPrefix,
  isTokenUrl,
  RESERVED_HEADER,
} from '../../../client/credentials/shared/rules.ts';
import { EVERYBODY } from '../../../client/credentials/shared/scope.ts';
import { INVALID_TARGET, targetNameOf } from '../../../engine/transaction/index.ts';
import { isConnectionHeader } from '../http/call-headers.ts';

const TOKENS_MAX = 256;
/** Each TLS thread keeps a context for every one. */
const CERTIFICATES_MAX = 32;

const word = z.string().min(1).max(2_048);
const headerText = z.string().max(2_048).regex(HEADER_VALUE, 'must be printable ASCII');
const SOURCE = { file: word.optional(), env: word.optional() };
const SOURCE_FORM = 'must be {file: PATH} or {env: NAME}';

const secret = z
  .strictObject(SOURCE, {
    error: ({ code }) => (code === 'invalid_type' ? SOURCE_FORM : undefined),
  })
  .refine(({ file, env }) => (file === undefined) !== (env === undefined), SOURCE_FORM);

const HEADER_FORM = 'must be {file: PATH} or {env: NAME}, or {value: TEXT} for what is no secret';
const header = z
  .strictObject(
    { ...SOURCE, value: headerText.optional(), prefix: headerText.optional() },
    { error: ({ code }) => (code === 'invalid_type' ? HEADER_FORM : undefined) },
  )
  .refine(
    ({ file, env, value }) => [file, env, value].filter((one) => one !== undefined).length === 1,
    HEADER_FORM,
  );

const oauth2 = z.strictObject({
  tokenUrl: word.refine(isTokenUrl, 'must be an http:// or https:// URL without a user'),
  clientId: word,
  clientSecret: secret,
  scope: word.optional(),
  audience: word.optional(),
  resource: word.optional(),
  authMethod: z.enum(['client_secret_basic', 'client_secret_post']).default('client_secret_basic'),
});

const TOKENS_FORM = `must list the names of tokens, or be ["${EVERYBODY}"] for everybody`;
const entry = z
  .strictObject({
    target: word
      .refine(
        isTarget,
        'must be like https://host or, for gRPC, host:port; a path goes into pathPrefix',
      )
      .refine((text) => !text.startsWith('dapr'), 'must not be an app behind Dapr')
      .transform(targetNameOf),
    pathPrefix: z
      .string()
      .max(2_048)
      .refine(
        isPathPrefix,
        'must be a plain path like /v1/charges, without wildcards, escapes or dot segments',
      )
      .transform((text) => text.replace(/\/$/, ''))
      .default(''),
    tokens: z.array(word, TOKENS_FORM).min(1, TOKENS_FORM).max(TOKENS_MAX),
    headers: z.record(z.string(), header).default({}),
    oauth2: oauth2.optional(),
    clientCertificate: z
      .strictObject({
        certificatesFile: word,
        privateKeyFile: word,
        authoritiesFile: word.optional(),
      })
      .optional(),
  })
  .superRefine((one, context) => {
    for (const message of entryProblems(one)) context.addIssue({ code: 'custom', message });
  });

const FILE = z.strictObject(
  { targets: z.array(entry).max(ENTRIES_MAX) },
  { error: ({ code }) => (code === 'invalid_type' ? 'must have a list named targets' : undefined) },
);

export type Entry = z.output<typeof entry>;
export type SecretSource = z.output<typeof secret>;

function isTarget(text: string): boolean {
  if (/^https?:\/\/[^/\\?#@*\s]+\/?$/i.test(text) || /^[^/\\?#@*\s]+:\d+$/.test(text))
    return targetNameOf(text) !== INVALID_TARGET;
  // A service in a registry.
  return !/^https?:/i.test(text) && text.includes('://') && targetNameOf(text) === text;
}

function entryProblems(one: {
  readonly target: string;
  readonly headers: object;
  readonly oauth2?: unknown;
  readonly clientCertificate?: unknown;
}): readonly string[] {
  const names = Object.keys(one.headers).map((name) => name.toLowerCase());
  const hasCertificate = one.clientCertificate !== undefined;
  const problems = names.flatMap((name, at) => {
    if (!HEADER_NAME.test(name)) return `header ${at + 1} has a name that cannot be sent`;
    if (RESERVED_HEADER.test(name) || isConnectionHeader(name))
      return `the header ${name} is reserved`;
    return names.indexOf(name) === at ? [] : `the header ${name} is given twice`;
  });
  if (names.length > HEADERS_MAX) problems.push(`has more than ${HEADERS_MAX} headers`);
  if (names.length === 0 && one.oauth2 === undefined && !hasCertificate)
    problems.push('needs headers, oauth2 or a clientCertificate');
  if (one.oauth2 !== undefined && names.includes('authorization'))
    problems.push('cannot have both oauth2 and an Authorization header');
  if (hasCertificate && one.target.startsWith('http://'))
    problems.push('a clientCertificate needs an https:// or gRPC target');
  return problems;
}

/** A string says what is wrong. */
export function parseEntries(text: string): readonly Entry[] | string {
  const document = parseDocument(text, { uniqueKeys: true, logLevel: 'silent' });
  const [error] = document.errors;
  if (error !== undefined)
    return `is not valid YAML at line ${error.linePos?.[0].line ?? 1} (${error.code})`;
  let value: unknown;
  try {
    value = document.toJS();
  } catch {
    return `has a YAML alias that cannot be resolved; write "${EVERYBODY}" in quotes`;
  }
  const parsed = FILE.safeParse(value);
  if (!parsed.success) {
    return parsed.error.issues
      .slice(0, 5)
      .map(({ path, message }) => `${z.core.toDotPath(path)}: ${message}`.replace(/^: /, ''))
      .join('; ');
  }
  const { targets } = parsed.data;
  const certified = targets.filter(({ clientCertificate }) => clientCertificate !== undefined);
  return certified.length > CERTIFICATES_MAX
    ? `has more than ${CERTIFICATES_MAX} client certificates`
    : targets;
}
