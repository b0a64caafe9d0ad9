// Recovers a corrupt write-ahead log by continuing it in a new segment file, whose header says
// where the readable part ends. Nothing is overwritten: a partly readable file stays, and later
// ones are renamed to `*.damaged`. The log is marked `recovering`: the node does not vote until it
// has caught up.
//
// `slots` is the two-slot file (slots.ts) that keeps Raft's term and vote (HardState) outside the
// log. `generation` numbers the directory that holds the state machine's data.

import type { RecoveringInfo } from '../../raft/index.ts';
import { renameToDamaged } from './damaged-files.ts';
import { errorCode, LogError } from './errors.ts';
import { initialConfiguration } from './identity.ts';
import { segmentName } from './layout.ts';
import { LogState } from './log-state.ts';
import { LogWriter, type WriterContext } from './log-writer.ts';
import type { FileHandle } from './ports.ts';
import type { Replay } from './replay.ts';
import { Salvage } from './salvage.ts';
import type { SegmentFile, SegmentScan } from './segment-scan.ts';
import { type BlankSegment, createZeroed, type SupplyOptions } from './segment-supply.ts';
import type { SpaceWatch } from './space.ts';
import type { Damage } from './tail.ts';

export interface RecoveryContext {
  readonly writer: WriterContext;
  readonly supply: SupplyOptions;
  readonly space: SpaceWatch;
  readonly seed: number;
}

/** The files after the one in which reading stopped. */
function filesAfterStop(scan: SegmentScan, replay: Replay | undefined): readonly SegmentFile[] {
  const stopped = replay?.stop.segment.sequence ?? 0;
  const last = scan.path.at(-1)?.sequence ?? 0;
  const cutOff = scan.path.filter((segment) => segment.sequence > stopped);
  return [...cutOff, ...scan.unlinked.filter((file) => file.sequence > last)];
}

/** Salvages what it can from after the corruption into `state`, and returns what may be lost. */
async function salvageAndAssessLoss(
  damage: Damage,
  state: LogState,
  scan: SegmentScan,
  replay: Replay | undefined,
  seed: number,
): Promise<RecoveringInfo> {
  const salvage = new Salvage(seed);
  if (replay !== undefined) {
    const { segment, offset, header } = replay.stop;
    salvage.recordTouchedIndex(header?.lowestTouchedIndex ?? 0);
    const file = { sequence: segment.sequence, handle: segment.handle, parsed: undefined };
    await salvage.collect(file, offset);
  }
  for (const file of filesAfterStop(scan, replay)) await salvage.collect(file, 0);
  let lostFromIndex = Math.min(
    state.lastIndex + 1,
    salvage.lowestTouchedIndex ?? state.lastIndex + 1,
  );
  state.adoptHardState(salvage.hardState);
  const { installed, flushMark } = salvage;
  if (installed !== undefined && installed.generation > state.generation) {
    // The state machine holds this snapshot, so the log begins after it, whatever else was lost.
    state.install(installed);
    lostFromIndex = Math.max(lostFromIndex, installed.meta.index + 1);
  }
  if (flushMark !== undefined && flushMark.appliedIndex >= (state.flushMark?.appliedIndex ?? 0)) {
    state.flushMark = flushMark;
  }
  const earlier = state.recovering?.lostFromIndex ?? lostFromIndex;
  return { ...damage, lostFromIndex: Math.min(lostFromIndex, earlier) };
}

/** An empty log with the initial voters, for when the first segment is unreadable. */
function emptyState({ identity, slots }: WriterContext): LogState {
  const { hardState, generation } = slots.fields;
  const configuration = initialConfiguration(identity);
  return new LogState({
    hardState,
    base: { index: 0, term: 0, timeMs: 0, configuration },
    generation,
    flushMark: undefined,
    installed: undefined,
    recovering: undefined,
  });
}

/** Preallocates a segment. On a full disk, first deletes the ballast file (reserved space). */
async function createBlank(context: RecoveryContext, sequence: number): Promise<BlankSegment> {
  const { directory, segmentBytes } = context.supply;
  const path = `${directory}/${segmentName(sequence)}`;
  const create = (): Promise<FileHandle> => createZeroed(context.supply, path, segmentBytes);
  try {
    return { sequence, handle: await create() };
  } catch (error) {
    if (errorCode(error) !== 'ENOSPC') throw error;
    await context.space.releaseBallast();
    return { sequence, handle: await create() };
  }
}

/**
 * Continues the log in a new segment, as `recovering`.
 * @throws {IDENTITY_LOST} if the slot file is damaged too: the newest vote may be lost.
 */
export async function recoverFromDamage(
  context: RecoveryContext,
  damage: Damage,
  scan: SegmentScan,
  replay: Replay | undefined,
): Promise<LogWriter> {
  const { slots, logger } = context.writer;
  if (slots.damaged) {
    const location = `${damage.file} at offset ${damage.offset}`;
    throw new LogError('IDENTITY_LOST', `${location} and a slot are damaged: votes unknown`);
  }
  const state = replay?.state ?? emptyState(context.writer);
  const info = await salvageAndAssessLoss(damage, state, scan, replay, context.seed);
  logger.error(
    { ...info },
    'the log is damaged: this node does not vote until the other nodes have repaired it',
  );
  return continueInNewSegment(context, state, info, scan, replay);
}

/** Restarts the log at 0 as `recovering`, keeping HardState, identity and generation. */
export async function startOver(
  context: RecoveryContext,
  scan: SegmentScan,
  replay: Replay | undefined,
): Promise<LogWriter> {
  const state = emptyState(context.writer);
  const { logger } = context.writer;
  const salvage = new Salvage(context.seed);
  for (const file of filesAfterStop(scan, undefined)) await salvage.collect(file, 0);
  state.adoptHardState(salvage.hardState);
  state.generation = Math.max(state.generation, replay?.state.generation ?? 0);
  const info = { reason: 'damaged', file: 'state', offset: 0, lostFromIndex: 1 } as const;
  logger.error(
    { ...info },
    'the log starts over: this node does not vote until the other nodes have repaired it',
  );
  return continueInNewSegment(context, state, info, scan, undefined);
}

/** Opens the segment that continues the readable part, or starts the log. */
async function continueInNewSegment(
  context: RecoveryContext,
  state: LogState,
  info: RecoveringInfo,
  scan: SegmentScan,
  replay: Replay | undefined,
): Promise<LogWriter> {
  state.recovering = info;
  state.adoptHardState(context.writer.slots.fields.hardState);
  const segments = replay?.segments ?? [];
  const chain = replay?.chain ?? context.seed;
  const last = segments.at(-1);
  // Rename the old segments before the slot file names a new first segment, because opening the
  // log deletes all segments before that one.
  if (last === undefined) await renameToDamaged(context.writer, [...scan.path, ...scan.unlinked]);
  const writer = new LogWriter(context.writer, state, segments, chain);
  const blank = await createBlank(context, scan.highestSequence + 1);
  if (last === undefined) {
    await writer.startSegment(blank, undefined, { firstSegment: blank.sequence });
  } else {
    const { sequence, endOffset } = last;
    await writer.startSegment(blank, { sequence, endOffset, chain });
  }
  await writer.write([{ kind: 'recovering', info }]);
  return writer;
}
