// Expected failures of the state store, each with a code.

import { messageOf } from '../../base/errors.ts';
import { isOutOfResources } from '../history/index.ts';
import { DamagedRecordError } from '../state/index.ts';
import type { KvErrorCode } from './ports.ts';

export type StoreErrorCode =
  /** A stored value does not match its checksum; the replica must be rebuilt. */
  | 'STATE_DAMAGED'
  /** A file of finished transactions is damaged. Only reads that need it fail, until its repair. */
  | 'HISTORY_DAMAGED'
  /** A read failed for a reason outside the data, such as EACCES or EIO. The process must end. */
  | 'STATE_UNREADABLE'
  /** A format version that this release does not know. */
  | 'STATE_FORMAT_UNKNOWN'
  /** No space to open the state: opening LevelDB rewrites its log. */
  | 'STATE_NO_SPACE'
  /** The process has no file descriptors or no memory left. The state on disk may be intact. */
  | 'STATE_NO_RESOURCES'
  /** Another process holds the directory. */
  | 'STATE_LOCKED'
  /** A snapshot stream with a wrong checksum, order or content. */
  | 'SNAPSHOT_DAMAGED'
  /** A snapshot stream that ended before its last chunk. */
  | 'SNAPSHOT_CUT'
  /** A snapshot could not be written here, for example because the disk is full. */
  | 'SNAPSHOT_NOT_STORED'
  /** Another snapshot is being received (one at a time). */
  | 'SNAPSHOT_BUSY'
  /** There is nothing to take a snapshot of. */
  | 'SNAPSHOT_EMPTY'
  | 'STORE_CLOSED';

/**
 * An expected failure. None of them changes the state, so `outcome` is always `none` (no effect).
 */
export class StoreError extends Error {
  readonly code: StoreErrorCode;
  readonly outcome = 'none';

  constructor(code: StoreErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'StoreError';
    this.code = code;
  }
}

/** Whether a read failed because the state on disk is damaged. Then the replica is rebuilt. */
export function isStateDamaged(error: unknown): boolean {
  return error instanceof StoreError && error.code === 'STATE_DAMAGED';
}

/**
 * Whether a read hit a damaged file of finished transactions. It succeeds after the file's repair.
 */
export function isHistoryDamaged(error: unknown): boolean {
  if (error instanceof DamagedRecordError) return true;
  return error instanceof StoreError && error.code === 'HISTORY_DAMAGED';
}

/** Classifies an error from LevelDB or a history file. An unknown error counts as a disk error. */
export function kvErrorCode(error: unknown): KvErrorCode {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  switch (code) {
    case 'ENOSPC':
    case 'KV_CORRUPT':
    case 'KV_LOCKED':
    case 'KV_NO_RESOURCES':
      return code;
    default:
      return isOutOfResources(error) ? 'KV_NO_RESOURCES' : 'EIO';
  }
}

/** Wraps a read error that does not indicate corruption. */
export function unreadable(cause: unknown): StoreError {
  // Clients see the STATE_NO_RESOURCES message, so it omits the cause's text, which names a path.
  if (kvErrorCode(cause) === 'KV_NO_RESOURCES') {
    const message = 'no file descriptors or no memory are left';
    return new StoreError('STATE_NO_RESOURCES', message, { cause });
  }
  const message = `the state cannot be read, and was not changed: ${messageOf(cause)}`;
  return new StoreError('STATE_UNREADABLE', message, { cause });
}
