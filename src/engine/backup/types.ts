// Types shared by backup and restore.

import type { FileHandle, Files } from '../log/index.ts';
import type { CopyingKvOpener, StateImage, StoreConfig } from '../store/index.ts';

/** A cluster's state at one index, from a running node, a backup or a data directory. */
export interface Source extends StateImage {
  readonly clusterId: string;
  readonly nodeId: number;
  close(): Promise<void>;
}

/** The size of a compressed or encrypted file's content is not known in advance. */
export type ReadableFile = Pick<FileHandle, 'path' | 'readAt' | 'close'> &
  Partial<Pick<FileHandle, 'size'>>;

export interface DataDeps {
  readonly files: Files;
  readonly opener: CopyingKvOpener;
  readonly store: StoreConfig;
}

type BackupErrorCode =
  /** The file is not a backup, is truncated, or is corrupt. */
  | 'BACKUP_DAMAGED'
  /** The file was written by a newer version. */
  | 'UNKNOWN_FORMAT'
  /** Data would be lost, and the operator has not confirmed that. */
  | 'NOT_AGREED'
  /** The directory cannot be used for this command, or the file's decryption key is missing. */
  | 'DATA_REFUSED';

export class BackupError extends Error {
  override readonly name = 'BackupError';
  readonly code: BackupErrorCode;

  constructor(code: BackupErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}
