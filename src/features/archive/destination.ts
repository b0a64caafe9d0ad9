// The interface to where archives and backups are written: a folder, or a prefix in a bucket.
//
// A destination serves one purpose of one cluster, so only that cluster's leader writes there. It
// is created with an AbortSignal that cancels its operations.

import { createHash } from 'node:crypto';
import type { LocalReplica } from '../../engine/replica/index.ts';

/** The name of the temporary file that tests whether a destination can be written. */
export const PROBE_NAME = 'write-test';

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}

export interface Destination {
  /** The path or URL that operators see, with a trailing slash. */
  readonly location: string;
  /**
   * Resolves to the size of the file when it is complete and durable. It is not visible before it
   * is complete, and never replaces another. The name may begin with a folder.
   */
  put(name: string, content: AsyncIterable<Uint8Array>): Promise<number>;
  /** Lists the complete files, without those in subfolders. */
  list(): Promise<readonly StoredFile[]>;
  /** Fails unless files can be listed and written. */
  probe(): Promise<void>;
  /** Up to `length` bytes from `offset`, which lies within the file. */
  read(name: string, offset: number, length: number): Promise<Uint8Array>;
  remove(name: string): Promise<void>;
  /**
   * Removes what is left if a process died during the `put` of this name. A complete file stays.
   */
  cleanUp(name: string): Promise<void>;
}

export class DestinationError extends Error {
  override readonly name = 'DestinationError';
  readonly code: 'UNAVAILABLE' | 'REFUSED';
  /** The HTTP status of the store's response. */
  readonly status: number | undefined;

  constructor(code: DestinationError['code'], message: string, status?: number) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

/**
 * The cluster's folder name. An operator may reuse a cluster id for a new cluster, which must not
 * delete the backups of the old one. So the name includes a hash of the initial members' birth ids
 * (random ids of their data directories), which every member knows.
 */
export function folderOfCluster({
  clusterId,
  voters,
}: Pick<LocalReplica['identity'], 'clusterId' | 'voters'>): string {
  const id = clusterId.replace(/[^a-z\d-]/gi, (unsafeChar) => `_${unsafeChar.charCodeAt(0)}_`);
  const birthIds = voters.map(({ birthId }) => birthId).sort();
  return `${id}-${createHash('sha256').update(birthIds.join()).digest('hex').slice(0, 8)}`;
}

/**
 * A time for the name of a file, such as 2026-12-25T10-49-31.123Z. Not every file system allows
 * colons.
 */
export function stampOf(timeMs: number): string {
  return new Date(timeMs).toISOString().replaceAll(':', '-');
}
