// Reads and verifies entries from the segment files, for lagging followers.

import { decodeEntry, type Entry, type LogIndex } from '../../raft/index.ts';
import { parseRecord, RECORD_HEADER_BYTES } from './batch.ts';
import type { EntryLocation } from './entry-index.ts';
import { LogError } from './errors.ts';
import { alignUp, segmentName } from './layout.ts';
import type { LogWriter } from './log-writer.ts';
import type { Segment } from './segment.ts';

/** Entries that are more than this many bytes apart are read separately. */
const GAP_BYTES_MAX = 64 * 1024;

type ReadableLog = Pick<LogWriter, 'state' | 'segment'>;

interface EntryToRead {
  readonly index: LogIndex;
  readonly term: number | undefined;
  readonly location: EntryLocation;
  readonly segment: Segment;
}

function endOf(location: EntryLocation): number {
  return location.offset + RECORD_HEADER_BYTES + alignUp(location.payloadBytes, 8);
}

function locateEntries(
  writer: ReadableLog,
  from: LogIndex,
  to: LogIndex,
  bytesMax: number,
): EntryToRead[] {
  const { state } = writer;
  const wanted: EntryToRead[] = [];
  let bytes = 0;
  for (let index = from; index < Math.min(to, state.lastIndex + 1); index += 1) {
    const location = state.entries.find(index);
    const segment = location === undefined ? undefined : writer.segment(location.segment);
    if (location === undefined || segment === undefined) break;
    if (wanted.length > 0) {
      bytes += location.payloadBytes;
      if (bytes > bytesMax) break;
    }
    wanted.push({ index, term: state.termAt(index), location, segment });
  }
  return wanted;
}

/** Groups the entries that lie close enough in one file to be read together. */
function spans(wanted: readonly EntryToRead[]): readonly (readonly EntryToRead[])[] {
  const groups: EntryToRead[][] = [];
  let end = 0;
  for (const item of wanted) {
    const group = groups.at(-1);
    const near = item.location.offset - end <= GAP_BYTES_MAX;
    if (group !== undefined && near && group[0]?.segment === item.segment) group.push(item);
    else groups.push([item]);
    end = endOf(item.location);
  }
  return groups;
}

/**
 * Durable entries `[from, to)`: at least one if any, at most `bytesMax` beyond the first; none when
 * `from` is compacted or not yet durable.
 * @throws {LOG_DAMAGED} naming file and offset.
 */
export async function readEntries(
  writer: ReadableLog,
  from: LogIndex,
  to: LogIndex,
  bytesMax: number,
): Promise<readonly Entry[]> {
  // Starts all reads at once, because a file that is being read stays open if compaction deletes
  // it.
  const groups = await Promise.all(
    spans(locateEntries(writer, from, to, bytesMax)).map(readTogether),
  );
  return groups.flat();
}

async function readTogether(group: readonly EntryToRead[]): Promise<readonly Entry[]> {
  const first = group[0];
  const last = group.at(-1);
  if (first === undefined || last === undefined) return [];
  const start = first.location.offset;
  const bytes = await first.segment.readAt(start, endOf(last.location) - start);
  return group.map((item) => verified(item, bytes, item.location.offset - start));
}

function verified(item: EntryToRead, bytes: Uint8Array, at: number): Entry {
  const record = parseRecord(bytes, at)?.record;
  const { index, term, location } = item;
  if (record?.kind !== 'entry' || record.index !== index || record.term !== term) {
    const file = segmentName(location.segment);
    throw new LogError(
      'LOG_DAMAGED',
      `entry ${index} of term ${String(term)} is damaged in ${file} at offset ${location.offset}`,
    );
  }
  return decodeEntry(record.payload);
}
