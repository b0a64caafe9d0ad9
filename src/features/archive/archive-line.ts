// Encodes a finished transaction as one JSON line of the archive (docs/reference/archive.md).
// Files are kept for years, so fields are only ever added. `rows` are the branch rows, one for each
// op of each branch.
//
// Credentials are redacted where they can be distinguished from data: in the values of headers, and
// before the host of a URL.

import { isUtf8 } from 'node:buffer';
import {
  nameOfTransaction,
  type ProviderCall,
  type Transaction,
  withoutFailure,
} from '../../engine/transaction/index.ts';
import type { ExpiredTransaction } from './expired.ts';

const FORMAT = 1;
const HIDDEN = '[redacted]';
const CHUNK_LENGTH = 64 * 1_024;

/** Turns the setting `archive.keptHeaders` into a test for the headers that are not redacted. */
export function headerRule(keptHeaders: string): (name: string) => boolean {
  const kept = new Set(keptHeaders.toLowerCase().split(/[\s,]+/));
  return (name) => kept.has('*') || kept.has(name.toLowerCase());
}

/** Yields the line in chunks, so that a long one is never in memory as a whole. */
export async function* archiveLine(
  { transaction, payload }: Omit<ExpiredTransaction, 'stateHash'>,
  keepsHeader: (header: string) => boolean,
): AsyncGenerator<string, void> {
  const { branches, payloads } = transaction.definition;
  let text = `${JSON.stringify(summaryOf(transaction, keepsHeader)).slice(0, -1)},"rows":[`;
  for (const row of branches.keys()) {
    text += (row === 0 ? '' : ',') + JSON.stringify(rowOf(transaction, row));
    if (text.length < CHUNK_LENGTH) continue;
    yield text;
    text = '';
  }
  text += '],"payloads":[';
  for (const [at, stored] of payloads.entries()) {
    const bytes = stored instanceof Uint8Array ? stored : await payload(stored.part);
    text += (at === 0 ? '' : ',') + JSON.stringify(payloadOf(bytes));
    if (text.length < CHUNK_LENGTH) continue;
    yield text;
    text = '';
  }
  yield `${text}]}\n`;
}

function summaryOf({ definition, state }: Transaction, keepsHeader: (header: string) => boolean) {
  const { branchHeaders, extensions } = definition.options;
  const masked = (headers: Readonly<Record<string, string>>) =>
    Object.fromEntries(
      Object.entries(headers).map(([name, value]) => [name, keepsHeader(name) ? value : HIDDEN]),
    );
  return {
    gid: state.gid,
    format: FORMAT,
    name: nameOfTransaction(definition),
    labels: extensions?.labels,
    type: state.type,
    status: state.status,
    protocol: definition.protocol,
    createdMs: state.createTimeMs,
    updatedMs: state.updateTimeMs,
    finishedMs: state.finishTimeMs ?? state.rollbackTimeMs,
    rollbackReason: redactText(state.rollbackReason, [
      definition.queryPrepared,
      ...definition.branches.map(({ url }) => url),
    ]),
    result: state.result,
    progress: extensions?.progress?.data,
    customData: definition.customData,
    queryPrepared: redactUrl(definition.queryPrepared),
    headers: masked(branchHeaders),
    outcome: extensions?.outcome,
    concurrent: definition.concurrent,
    timeoutMs: definition.timeoutMs,
    requestTimeoutMs: definition.requestTimeoutMs,
    retryIntervalMs: definition.baseIntervalMs,
    retryLimit: definition.options.retryLimit,
    traceId: definition.trace?.context.traceId,
    forced: state.forced,
    repairs: state.repairs ?? [],
    steps: definition.steps.map(({ action, compensate }, at) => {
      const { headers, provider, ...options } = extensions?.steps?.[at] ?? {};
      return {
        action: redactUrl(action),
        compensate: redactUrl(compensate),
        headers: headers && masked(headers),
        provider: provider && redactLookup(provider),
        ...options,
      };
    }),
  };
}

function redactLookup(provider: ProviderCall): ProviderCall {
  const { lookup } = provider;
  return { ...provider, lookup: lookup && { ...lookup, url: redactUrl(lookup.url) } };
}

/**
 * In the archive's format, `wanted` means that the row must be called to undo something, and an
 * attempt's `answer` is the service's response, or the error.
 */
function rowOf({ definition, state }: Transaction, row: number) {
  const branch = definition.branches[row];
  const progress = state.branches[row];
  if (branch === undefined || progress === undefined)
    throw new Error(`transaction ${state.gid} lacks its row ${row}`);
  return {
    branchId: branch.branchId,
    op: branch.op,
    url: redactUrl(branch.url),
    payload: branch.payload,
    status: progress.status,
    wanted: progress.isUndoRequired,
    committed: progress.isCommitted,
    createdMs: progress.createTimeMs,
    finishedMs: progress.finishTimeMs,
    attemptCount: progress.attemptCount,
    attempts: progress.firstAttempts.concat(progress.lastAttempts).map((one) => ({
      attempt: one.attempt,
      term: one.term,
      atMs: one.atMs,
      durationMs: one.durationMs,
      outcome: one.outcome,
      answer: redactText(one.detail, [branch.url]),
      status: one.status,
      values: one.values,
    })),
  };
}

function payloadOf(bytes: Uint8Array) {
  const encoding = isUtf8(bytes) ? 'utf8' : 'base64';
  const data = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding);
  return { encoding, data };
}

/** A URL's scheme and user info. There, a password can also contain spaces and quotes. */
const UP_TO_USER_INFO = /^([a-z][\w+.-]*:[/\\]+)(?![/\\])[^/?#]*@/i;

/** Redacts a text that is a single URL. */
function redactUrl(url: string): string {
  return redactText(url, [url]);
}

/**
 * Also finds the user info of `knownUrls` that has spaces or quotes, where `redactUrlsIn` stops.
 * What follows the `@` may differ. User info that was truncated is found only at the end of the
 * text, or before the FAILURE suffix. There, a URL whose host is a prefix of that user info looks
 * the same, and is redacted too.
 */
function redactText(text: string, knownUrls: readonly string[]): string {
  const matches = knownUrls.flatMap((url) => {
    const [prefix, scheme] = url.includes('@') ? (UP_TO_USER_INFO.exec(url) ?? []) : [];
    return prefix === undefined || scheme === undefined ? [] : [{ prefix, scheme }];
  });
  // The longest first, because one prefix may begin with another.
  matches.sort((one, other) => other.prefix.length - one.prefix.length);
  let redacted = text;
  for (const { prefix, scheme } of matches) {
    redacted = redacted.replaceAll(prefix, `${scheme}${HIDDEN}@`);
    const start = redacted.lastIndexOf(scheme);
    // A failed action's reason gets its suffix after the truncation.
    const tail = start === -1 ? '' : withoutFailure(redacted.slice(start));
    if (tail.length > scheme.length && prefix.startsWith(tail))
      redacted = `${redacted.slice(0, start)}${scheme}${HIDDEN}${redacted.slice(start + tail.length)}`;
  }
  return redactUrlsIn(redacted);
}

/** Redacts the credentials of URLs in free text, such as rollback reasons and responses. */
function redactUrlsIn(text: string): string {
  return text.includes('@') ? text.replace(/:\/\/[^/?#\s"]*@/g, `://${HIDDEN}@`) : text;
}
