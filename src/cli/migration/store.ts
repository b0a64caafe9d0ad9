// The interface to dtm's database during a migration, and the statuses that fence dtm off from it.
//
// An unfinished transaction gets the status `moving-…` before it is imported, and `moved-…` when
// the whole import is verified. dtm knows neither, so it leaves such a fenced transaction alone.

import type { InputOf } from '../../contract/index.ts';

export type DtmRecord = InputOf<'POST /v1/migration/transactions'>['records'][number];
export type DtmRow = Omit<DtmRecord['rows'][number], 'payload'> & { readonly data: string };
export type DtmTopic = Pick<InputOf<'POST /v1/migration/topics'>, 'name' | 'subscribers'>;

export type Fields = Readonly<Record<string, unknown>>;

export interface TransactionSummary {
  readonly gid: string;
  /** The stored status, which may be a fenced one. */
  readonly status: string;
  readonly updateMs: number;
}

/** A transaction as it is stored, so `record.status` may be a fenced one. */
export interface StoredTransaction {
  readonly record: DtmRecord;
  /** Why the transaction cannot be imported. */
  readonly problem?: string | undefined;
}

/** A marker in dtm's store that records which migration owns it (pairing.ts). */
export interface StoreMarker {
  readonly id: string;
  readonly clusterId: string;
  /** The cluster has recorded the id. */
  readonly isConfirmed: boolean;
  /** The store was taken over from another cluster. */
  readonly isAdopted: boolean;
}

export type MarkerWriteMode = 'ifAbsent' | 'replace';

/** dtm's database, as a migration reads and fences it. */
export interface DtmStore {
  /** Reads the marker, if the store has one. */
  readMarker(): Promise<StoreMarker | undefined>;
  /** Writes the marker atomically and durably. */
  writeMarker(marker: StoreMarker, how: MarkerWriteMode): Promise<void>;
  /** Yields summaries in pages of at most `PAGE`. `unfinished` means neither finished nor moved. */
  summaries(which: 'unfinished' | 'all'): AsyncIterable<readonly TransactionSummary[]>;
  /** Reads at most `PAGE` gids, and omits those that do not exist. */
  read(gids: readonly string[]): Promise<readonly StoredTransaction[]>;
  statusOf(gid: string): Promise<string | undefined>;
  topics(): Promise<readonly DtmTopic[]>;
  /** Makes every unfinished transaction `moving`. @throws Failure if dtm has locked a bolt file */
  fence(): Promise<void>;
  /** Makes every `moving` transaction `moved`. */
  seal(): Promise<void>;
  close(): Promise<void>;
}

/** The number of transactions that are read from the store at a time. */
export const PAGE = 200;

/** Abbreviated, because dtm's status column in MySQL holds only 12 characters. */
const STATUS_ABBREVIATIONS = { prepared: 'prep', submitted: 'sub', aborting: 'abort' } as const;

/** Each of dtm's unfinished statuses (`open`), with its two fenced forms. */
export const FENCE_STATUSES = Object.entries(STATUS_ABBREVIATIONS).map(([open, short]) => ({
  open,
  moving: `moving-${short}`,
  moved: `moved-${short}`,
}));

/**
 * `open`: unfinished, and not fenced. `moving`: fenced for an import. `moved`: fenced, and the
 * import is verified.
 */
export type Stage = 'finished' | 'open' | 'moving' | 'moved' | 'unknown';

export function stageOf(status: string): Stage {
  if (status === 'succeed' || status === 'failed') return 'finished';
  const stages = ['open', 'moving', 'moved'] as const;
  return stages.find((stage) => FENCE_STATUSES.some((one) => one[stage] === status)) ?? 'unknown';
}

/** Maps a fenced status back to dtm's original status. */
export function unfenced(status: string): string {
  return (
    FENCE_STATUSES.find(({ moving, moved }) => status === moving || status === moved)?.open ??
    status
  );
}

/** An unreadable marker yields one that matches no cluster, so it is never taken for absent. */
export function markerOf(json: string): StoreMarker {
  const { id, clusterId, isConfirmed, isAdopted } = fieldsOf(json);
  if (typeof id !== 'string' || typeof clusterId !== 'string')
    return { id: '(unreadable)', clusterId: '(unreadable)', isConfirmed: true, isAdopted: false };
  return { id, clusterId, isConfirmed: isConfirmed === true, isAdopted: isAdopted === true };
}

/** Invalid JSON yields no fields, so the transaction is later reported for its missing status. */
export function fieldsOf(json: string): Fields {
  try {
    return (JSON.parse(json) ?? {}) as Fields;
  } catch {
    return {};
  }
}

/**
 * Adds the branch rows (docs/reference/glossary.md) to a transaction's header. Both rows of a branch have the
 * same payload, so it is included once.
 */
export function withRows(
  head: Omit<DtmRecord, 'payloads' | 'rows'>,
  sourceRows: readonly DtmRow[],
): DtmRecord {
  const payloads: string[] = [];
  const rows = sourceRows.map(({ data, ...row }) => {
    if (data !== '' && data !== payloads.at(-1)) payloads.push(data);
    return { ...row, payload: data === '' ? null : payloads.length - 1 };
  });
  return { ...head, payloads, rows };
}

/** `value` lists the subscribers as JSON. */
export function topicOf(name: string, value: string): DtmTopic {
  const listed = (JSON.parse(value || '[]') ?? []) as readonly { url?: string; remark?: string }[];
  return { name, subscribers: listed.map(({ url = '', remark = '' }) => ({ url, remark })) };
}
