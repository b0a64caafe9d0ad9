// Formats a data directory, once.
//
// Invariants: the identity file is written last, so a directory is formatted completely or not at
// all. If formatting was interrupted, a marker file says so, and what was written may be replaced.
// A node never formats a directory under an identity that it has used before: an empty directory
// may have been wiped, and the node could then vote twice in a term.

import { LogError } from './errors.ts';
import {
  encodeIdentity,
  type Identity,
  identitySeed,
  initialConfiguration,
  writeIdentity,
} from './identity.ts';
import {
  FORMATTING_NAME,
  IDENTITY_NAME,
  SLOTS_NAME,
  segmentName,
  segmentSequence,
} from './layout.ts';
import type { FileHandle, Files } from './ports.ts';
import type { InstalledSnapshot } from './records.ts';
import { encodeSegmentHeader } from './segment-header.ts';
import { fillWithZeroes } from './segment-supply.ts';
import { SlotFile } from './slots.ts';

const FIRST_SEGMENT = 1;
const IDENTITY_TEMP_NAME = 'identity.new';
const SLICE_BYTES = 1024 * 1024;

export interface FormatOptions {
  /** The size of a segment file. It must be the size that the log is later opened with. */
  readonly segmentBytes: number;
  /**
   * Writes the initial state. The log starts after it, as after a snapshot. Its generation (the
   * number of the state directory) must not be 0: an empty node uses 0, and would adopt what an
   * interrupted formatting left there.
   */
  readonly begin?: () => Promise<InstalledSnapshot>;
}

export async function withNewFile(
  files: Files,
  path: string,
  write: (handle: FileHandle) => Promise<void>,
): Promise<void> {
  const handle = await files.open(path, 'create');
  try {
    await write(handle);
    await handle.datasync();
  } finally {
    await handle.close();
  }
}

/** Removes what an interrupted formatting left. @throws {ALREADY_FORMATTED} */
async function clear(files: Files, directory: string): Promise<void> {
  const names = await files.list(directory);
  const ours = names.filter(
    (name) =>
      [IDENTITY_NAME, SLOTS_NAME, IDENTITY_TEMP_NAME, FORMATTING_NAME].includes(name) ||
      segmentSequence(name) !== undefined,
  );
  if (ours.length === 0) return;
  if (names.includes(IDENTITY_NAME) || !names.includes(FORMATTING_NAME)) {
    throw new LogError('ALREADY_FORMATTED', `${directory} holds the data of a node`);
  }
  for (const name of ours) {
    if (name !== FORMATTING_NAME) await files.remove(`${directory}/${name}`);
  }
}

/** Resolves when durable. @throws {ALREADY_FORMATTED}, or a file system error (retry). */
export async function formatDirectory(
  files: Files,
  directory: string,
  identity: Identity,
  options: FormatOptions,
): Promise<void> {
  const at = (name: string): string => `${directory}/${name}`;
  encodeIdentity(identity);
  await files.makeDirectory(directory);
  await clear(files, directory);
  if (!(await files.list(directory)).includes(FORMATTING_NAME)) {
    await withNewFile(files, at(FORMATTING_NAME), () => Promise.resolve());
  }
  await files.syncDirectory(directory);
  const installed = await options.begin?.();
  const generation = installed?.generation ?? 0;
  const hardState = { term: installed?.meta.term ?? 0, vote: undefined };
  const header = encodeSegmentHeader(
    {
      sequence: FIRST_SEGMENT,
      hardState,
      base: installed?.meta ?? {
        index: 0,
        term: 0,
        timeMs: 0,
        configuration: initialConfiguration(identity),
      },
      generation,
      flushMark: undefined,
      installed,
      recovering: undefined,
      previous: undefined,
    },
    identity,
  );
  for (const sequence of [FIRST_SEGMENT, FIRST_SEGMENT + 1]) {
    await withNewFile(files, at(segmentName(sequence)), async (handle) => {
      await fillWithZeroes(handle, 0, options.segmentBytes, SLICE_BYTES);
      if (sequence === FIRST_SEGMENT) await handle.writeAt(0, header);
    });
  }
  await withNewFile(files, at(SLOTS_NAME), (handle) =>
    SlotFile.format(handle, identitySeed(identity), {
      bootId: 0,
      hardState,
      firstSegment: FIRST_SEGMENT,
      activeSegment: FIRST_SEGMENT,
      generation,
    }),
  );
  await withNewFile(files, at(IDENTITY_TEMP_NAME), (handle) => writeIdentity(handle, identity));
  await files.syncDirectory(directory);
  await files.rename(at(IDENTITY_TEMP_NAME), at(IDENTITY_NAME));
  await files.syncDirectory(directory);
  await files.remove(at(FORMATTING_NAME));
  await files.syncDirectory(directory);
}
