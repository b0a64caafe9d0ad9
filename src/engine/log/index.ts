// The door of the durable log.
export type { LogConfig } from './config.ts';
export { LogError, type LogErrorCode } from './errors.ts';
export { type FormatOptions, formatDirectory, withNewFile } from './format-directory.ts';
export type { Identity } from './identity.ts';
export { initialConfiguration } from './identity.ts';
export { type InspectedLog, inspectLog } from './inspection.ts';
export { FORMATTING_NAME, IDENTITY_NAME, SLOTS_NAME } from './layout.ts';
export { NodeFiles } from './node-files.ts';
export {
  identityOf,
  type OpenedSegmentedLog,
  type OpenLogOptions,
  openLog,
} from './opening.ts';
export type { FileHandle, Files } from './ports.ts';
export type { FlushMark, Installed } from './records.ts';
export {
  type LogMarks,
  type LogStats,
  SegmentedLog,
} from './segmented-log.ts';
