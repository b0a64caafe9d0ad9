// Backup files, and bootstrapping a new cluster from a backup, an import or a surviving node.

export { type BackupFile, openBackup, readBackup } from './backup-file.ts';
export {
  bootstrapCluster,
  isNodeFileName,
  type NewNode,
  requireEmpty,
  resetDirectory,
  UNCERTAIN_NAME,
} from './directory.ts';
export { type DirectorySource, openDirectorySource, openStoredState } from './directory-source.ts';
export { type ImportRecord, importCluster } from './import.ts';
export { type BackupKey, isInvalidRecipient, type Packing, packed, suffixOf } from './packing.ts';
export { expiryOfPart } from './part-names.ts';
export { countRecords, type RecordCounts } from './record-counts.ts';
export { type Backup, Recovery } from './recovery.ts';
export { BackupError, type DataDeps, type Source } from './types.ts';
