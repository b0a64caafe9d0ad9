// Reads a stopped node's Raft log like opening.ts, but repairs nothing: it may be the last copy.

import type { Logger } from '../../base/ports.ts';
import type { Entry, LogIndex } from '../../raft/index.ts';
import { type Identity, identitySeed } from './identity.ts';
import { SLOTS_NAME, segmentSequence } from './layout.ts';
import { readEntries } from './log-reader.ts';
import type { LogState } from './log-state.ts';
import { identityOf } from './opening.ts';
import type { FileHandle, Files } from './ports.ts';
import { readAfterDamage, readLog } from './reading.ts';
import type { Replay } from './replay.ts';
import { scanSegments } from './segment-scan.ts';
import { type SlotFields, SlotFile } from './slots.ts';

export interface InspectedLog {
  readonly identity: Identity;
  /** The number of the current state directory. */
  readonly generation: number;
  /** Undefined if not even the first file can be read. */
  readonly state: Pick<LogState, 'base' | 'end' | 'flushMark' | 'termAt'> | undefined;
  /** One sentence for each problem found. */
  readonly problems: readonly string[];
  entries(from: LogIndex): AsyncIterable<Entry>;
  close(): Promise<void>;
}

const READ_BYTES = 4 * 1024 * 1024;
const ignore = (): void => undefined;
const skip = (): Promise<void> => Promise.resolve();
/** Discards log lines, which would report repairs that are not made. */
const SILENT: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/**
 * Pass `formerGeneration` if `disk` shows a log renamed to `*.damaged` (backup/damaged-view.ts).
 * It is the number of that log's state directory. The slot file (slots.ts), which normally has this
 * number and the range of segments, describes only the current log.
 * @throws {NOT_FORMATTED, IDENTITY_LOST, IDENTITY_MISMATCH, UNKNOWN_FORMAT, LOG_INVARIANT}
 */
export async function inspectLog(
  disk: Files,
  directory: string,
  formerGeneration?: number,
): Promise<InspectedLog> {
  const identity = await identityOf(disk, directory);
  const handles: FileHandle[] = [];
  const files = withoutWrites(disk, handles);
  const close = async (): Promise<void> => {
    for (const handle of handles) await handle.close();
  };
  try {
    const seed = identitySeed(identity);
    const slots = await SlotFile.open(await files.open(`${directory}/${SLOTS_NAME}`, 'read'), seed);
    const slotFields =
      formerGeneration === undefined
        ? slots.fields
        : { ...slots.fields, ...(await boundsOf(files, directory)), generation: formerGeneration };
    const context = { seed, tailBytesMax: 0, activeSegment: slotFields.activeSegment };
    const all = await readLog(
      await scanSegments({ files, directory, identity, slotFields, logger: SILENT }),
      context,
    );
    const rest = all.condition.kind === 'damage' ? await readAfterDamage(all, context) : undefined;
    const { replay } = rest ?? all;
    // Segments left by earlier damage may precede a renamed log, so a gap there is not damage.
    const { condition } = formerGeneration === undefined ? all : (rest ?? all);
    const damage = condition.kind === 'damage' ? condition.damage : undefined;
    const lostFromIndex = replay?.state.recovering?.lostFromIndex;
    const problems = [
      slots.damaged && 'One of the two copies of term and vote is damaged.',
      damage !== undefined && `The log is damaged in ${damage.file} at offset ${damage.offset}.`,
      lostFromIndex !== undefined &&
        `The node waited for a repair, and may lack entries from ${lostFromIndex} on.`,
    ].filter((problem) => problem !== false);
    const generation = Math.max(slotFields.generation, replay?.state.generation ?? 0);
    const entries = (from: LogIndex) => entriesOf(replay, from);
    return { identity, generation, state: replay?.state, problems, entries, close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function boundsOf(
  files: Files,
  directory: string,
): Promise<Pick<SlotFields, 'firstSegment' | 'activeSegment'>> {
  const sequences = (await files.list(directory)).flatMap((name) => segmentSequence(name) ?? []);
  return { firstSegment: sequences[0] ?? 0, activeSegment: sequences.at(-1) ?? 0 };
}

async function* entriesOf(replay: Replay | undefined, from: LogIndex): AsyncGenerator<Entry, void> {
  if (replay === undefined) return;
  const { state, segments } = replay;
  const segment = (wanted: number) => segments.find(({ sequence }) => sequence === wanted);
  for (let next = from; ; ) {
    const entries = await readEntries({ state, segment }, next, state.lastIndex + 1, READ_BYTES);
    if (entries.length === 0) return;
    yield* entries;
    next += entries.length;
  }
}

/** Adds every file that it opens to `handles`. */
function withoutWrites(files: Files, handles: FileHandle[]): Files {
  return {
    async open(path) {
      const handle = await files.open(path, 'read');
      handles.push(handle);
      return {
        path,
        readAt: (offset, length) => handle.readAt(offset, length),
        readAtSync: (offset, length) => handle.readAtSync(offset, length),
        size: () => handle.size(),
        writeAt: skip,
        datasync: skip,
        close: skip,
      };
    },
    list: (path) => files.list(path),
    freeBytes: (path) => files.freeBytes(path),
    rename: skip,
    remove: skip,
    removeDirectory: skip,
    makeDirectory: skip,
    syncDirectory: skip,
  };
}
