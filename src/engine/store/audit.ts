// Checks on opening that the state in LevelDB is complete and matches the Raft log.
//
// LevelDB can silently lose acknowledged writes: after a full disk, after a power failure between
// two of its log files, and after a bit flip. A loss in the middle leaves a gap in the flush log, a
// numbered list of flushes (flush-log.ts). A loss at the end shows against the last flush mark,
// which records a flush's applied index and state digest in the Raft log. A state older than the
// first log entry cannot be brought up to date. In each case the state is `stale`: it is rebuilt
// and never used.

import type { StoreConfig } from './config.ts';
import { StoreError } from './errors.ts';
import {
  CONFIGURATION_KEY,
  decodeFlushLogEntry,
  decodeMeta,
  FLUSH_LOG_FROM,
  FLUSH_LOG_TO,
  type FlushLogEntry,
  KEYS_FROM,
  KEYS_TO,
  META_KEY,
  SCRUB_KEY,
  type StateMeta,
  toBytes,
  verifiedValue,
} from './layout.ts';
import type { FlushMark, OrderedKv } from './ports.ts';

export type StaleReason =
  /** Flushes are missing at the end, although LevelDB had confirmed them. */
  | 'lostTail'
  /** Flushes are missing in the middle of the flush log, which messages call the ledger. */
  | 'ledgerHole'
  /** One of the store's own values is corrupt, or LevelDB refuses to open its files. */
  | 'damaged'
  /** The state's digest differs from the one in the flush mark. */
  | 'digestMismatch'
  /** The log no longer holds the entries that the state needs next. */
  | 'behindLog';

/** A state on disk that failed the integrity check on opening, and must be rebuilt. */
export interface StaleState {
  readonly kind: 'stale';
  readonly reason: StaleReason;
  /** What was found, for operators. */
  readonly detail: string;
  /** What the state claims to contain; 0 = nothing. */
  readonly appliedIndex: number;
}

export interface IntactState {
  readonly kind: 'intact';
  /** Undefined for a new state directory, to which nothing was ever flushed. */
  readonly meta: StateMeta | undefined;
  /** The stored Raft configuration as JSON. Undefined whenever `meta` is. */
  readonly configuration: Uint8Array | undefined;
  /** Where the scrub (docs/reference/glossary.md) resumes; undefined: at the start. */
  readonly scrubPosition: Uint8Array | undefined;
}

export interface AuditExpectation {
  readonly lastMark: FlushMark | undefined;
  /** The log holds entries above this index only. */
  readonly logBaseIndex: number;
}

/** @throws {STATE_FORMAT_UNKNOWN} */
export async function auditState(
  kv: OrderedKv,
  expected: AuditExpectation,
  config: Pick<StoreConfig, 'pageKeysMax'>,
): Promise<IntactState | StaleState> {
  const checksummedMeta = await kv.get(META_KEY);
  if (checksummedMeta === undefined) return auditEmpty(kv, expected);
  const decoded = decodeMeta(checksummedMeta);
  if (decoded.kind === 'unknownFormat') {
    throw new StoreError('STATE_FORMAT_UNKNOWN', `state format ${decoded.format} is not known`);
  }
  if (decoded.kind === 'damaged') return stale('damaged', 'the meta value is damaged', 0);
  const { meta } = decoded;
  const problem =
    (await auditFlushLog(kv, meta, expected.lastMark, config.pageKeysMax)) ??
    compareWithLog(meta, expected);
  if (problem !== undefined) return problem;
  const checksummedConfiguration = await kv.get(CONFIGURATION_KEY);
  const configuration =
    checksummedConfiguration === undefined
      ? undefined
      : verifiedValue(CONFIGURATION_KEY, checksummedConfiguration);
  if (configuration === undefined) {
    return stale('damaged', 'the configuration is damaged or missing', meta.index);
  }
  const checksummedPosition = await kv.get(SCRUB_KEY);
  // With a damaged position the scrub simply starts over.
  const scrubPosition = checksummedPosition && verifiedValue(SCRUB_KEY, checksummedPosition);
  return { kind: 'intact', meta, configuration, scrubPosition };
}

/** No meta record: nothing was ever flushed, or those batches are lost. */
async function auditEmpty(
  kv: OrderedKv,
  expected: AuditExpectation,
): Promise<IntactState | StaleState> {
  const flushLog = await kv.range({ gte: FLUSH_LOG_FROM, lt: FLUSH_LOG_TO, limit: 1 });
  const keys = await kv.range({ gte: toBytes(KEYS_FROM), lt: toBytes(KEYS_TO), limit: 1 });
  if (flushLog.length > 0 || keys.length > 0) {
    return stale('ledgerHole', 'there are keys, but no flush is recorded', 0);
  }
  return (
    compareWithLog(undefined, expected) ?? {
      kind: 'intact',
      meta: undefined,
      configuration: undefined,
      scrubPosition: undefined,
    }
  );
}

async function auditFlushLog(
  kv: OrderedKv,
  meta: StateMeta,
  mark: FlushMark | undefined,
  pageKeysMax: number,
): Promise<StaleState | undefined> {
  let next = meta.firstFlushSeq;
  let previous: FlushLogEntry | undefined;
  let from = FLUSH_LOG_FROM;
  for (;;) {
    const page = await kv.range({ gte: from, lt: FLUSH_LOG_TO, limit: pageKeysMax });
    for (const [key, checksummed] of page) {
      const entry = decodeFlushLogEntry(key, checksummed);
      if (entry === undefined)
        return stale('damaged', `ledger entry ${next} is damaged`, meta.index);
      if (entry.flushSeq !== next || entry.appliedIndex < (previous?.appliedIndex ?? 0)) {
        return stale(
          'ledgerHole',
          `flush ${next} is missing, ${entry.flushSeq} is there`,
          meta.index,
        );
      }
      if (contradicts(entry, mark)) {
        return stale('digestMismatch', `flush ${entry.flushSeq} is not the marked one`, meta.index);
      }
      previous = entry;
      next += 1;
    }
    const last = page.at(-1);
    if (last === undefined || page.length < pageKeysMax) break;
    from = Buffer.concat([last[0], Uint8Array.of(0)]);
  }
  if (next - 1 !== meta.flushSeq || (previous?.appliedIndex ?? meta.index) !== meta.index) {
    return stale('ledgerHole', `the ledger ends at ${next - 1} of ${meta.flushSeq}`, meta.index);
  }
  return undefined;
}

/** Whether the flush log and the flush mark have different digests for the same flush. */
function contradicts(entry: FlushLogEntry, mark: FlushMark | undefined): boolean {
  return (
    mark !== undefined &&
    entry.flushSeq === mark.flushSeq &&
    entry.appliedIndex === mark.appliedIndex &&
    entry.digest !== mark.digest
  );
}

function compareWithLog(
  meta: StateMeta | undefined,
  { lastMark, logBaseIndex }: AuditExpectation,
): StaleState | undefined {
  const index = meta?.index ?? 0;
  // Compares applied indexes, because flush numbers restart with each new state directory.
  if (lastMark !== undefined && index < lastMark.appliedIndex) {
    return stale(
      'lostTail',
      `LevelDB lost acknowledged synced writes: index ${lastMark.appliedIndex} was flushed`,
      index,
    );
  }
  if (
    lastMark !== undefined &&
    index === lastMark.appliedIndex &&
    meta?.digest !== lastMark.digest
  ) {
    return stale('digestMismatch', `the digest at ${index} is not the marked one`, index);
  }
  if (index < logBaseIndex) {
    return stale('behindLog', `the log starts after ${logBaseIndex}`, index);
  }
  return undefined;
}

function stale(reason: StaleReason, detail: string, appliedIndex: number): StaleState {
  return { kind: 'stale', reason, detail, appliedIndex };
}
