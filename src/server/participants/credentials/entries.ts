// Parses `participants.credentialsFile`, which lists the credentials that the cluster sends to the
// services it calls (docs/reference/credentials.md). Pure.
//
// Invariant: an error names a place in the file, and never quotes a value.

import { parseDocument } from 'yaml';
import { INVALID_TARGET, targetNameOf } from '../../../engine/transaction/index.ts';
import {
  checkedEntry,
  ENTRIES_MAX,
  type EntryRules,
  ensure,
  fieldsOf,
  GRPC_TARGET,
  InvalidEntryError,
  isBoundedString,
  ORIGIN,
  type TargetCredentials,
} from '../../../shared/credentials/entry.ts';
import { ANY_PRINCIPAL } from '../../../shared/credentials/scope.ts';

const TOKENS_MAX = 256;
/** Each TLS thread keeps a secure context per certificate. */
const CERTIFICATES_MAX = 32;

export interface Entry extends TargetCredentials {
  readonly pathPrefix: string;
  /** The names of the API tokens whose transactions may use these credentials. */
  readonly tokens: readonly string[];
}

/** How a node's entries differ from those of a workflow worker, which shares the parser. */
const NODE_ENTRY_RULES: EntryRules = {
  moreFields: ['tokens'],
  targetOf(text) {
    const name = targetNameOf(text);
    if (ORIGIN.test(text) || GRPC_TARGET.test(text))
      return name === INVALID_TARGET ? undefined : name;
    // Otherwise it must be the URL of a service in a discovery registry.
    return !/^https?:/i.test(text) && text.includes('://') && name === text ? name : undefined;
  },
};

/** @throws InvalidEntryError */
function entryOf(raw: unknown, path: string): Entry {
  const entry = checkedEntry(raw, path, NODE_ENTRY_RULES);
  ensure(!entry.target.startsWith('dapr'), `${path}.target`, 'must not be an app behind Dapr');
  const tokens = 'tokens' in entry ? entry.tokens : undefined;
  ensure(
    Array.isArray(tokens) &&
      tokens.length > 0 &&
      tokens.length <= TOKENS_MAX &&
      tokens.every(isBoundedString),
    `${path}.tokens`,
    `must list the names of up to ${TOKENS_MAX} tokens, or be ["${ANY_PRINCIPAL}"] for everybody`,
  );
  return { ...entry, tokens };
}

/** @throws InvalidEntryError */
function entriesIn(file: unknown): readonly Entry[] {
  const { targets } = Object(file) as Readonly<Record<string, unknown>>;
  if (!Array.isArray(targets) || targets.length > ENTRIES_MAX)
    throw new InvalidEntryError(`must have a list named targets, of at most ${ENTRIES_MAX}`);
  fieldsOf(file, 'at the top', ['targets']);
  const entries = targets.map((one, at) => entryOf(one, `targets[${at}]`));
  const withCertificates = entries.filter(
    ({ clientCertificate }) => clientCertificate !== undefined,
  );
  if (withCertificates.length > CERTIFICATES_MAX)
    throw new InvalidEntryError(`has more than ${CERTIFICATES_MAX} client certificates`);
  return entries;
}

/** Returns the entries, or a validation error. */
export function parseEntries(text: string): readonly Entry[] | string {
  const document = parseDocument(text, { uniqueKeys: true, logLevel: 'silent' });
  const [error] = document.errors;
  if (error !== undefined) {
    // Text that is copied from a web page often has these, and they look like spaces.
    const pasted = text.split('\n').findIndex((line) => /^[^#]*\u00a0/.test(line)) + 1;
    const hint = pasted === 0 ? '' : `; line ${pasted} has a no-break space`;
    return `is not valid YAML at line ${error.linePos?.[0].line ?? 1} (${error.code})${hint}`;
  }
  let value: unknown;
  try {
    value = document.toJS();
  } catch {
    return `has a YAML alias that cannot be resolved; write "${ANY_PRINCIPAL}" in quotes`;
  }
  try {
    return entriesIn(value);
  } catch (error) {
    if (error instanceof InvalidEntryError) return error.message;
    throw error;
  }
}
