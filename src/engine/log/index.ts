// The door of the durable log.
export type { LogConfig } from './config.ts';
export { LogError } from './errors.ts';
export { formatDirectory, withNewFile } from './format-directory.ts';
export { type Identity, initialConfiguration } from './identity.ts';
export { type InspectedLog, inspectLog } from './inspection.ts';
export { FORMATTING_NAME, IDENTITY_NAME, SLOTS_NAME } from './layout.ts';
export { NodeFiles } from './node-files.ts';
export { identityOf, type OpenedSegmentedLog, openLog } from './opening.ts';
export type { FileHandle, Files } from './ports.ts';
export type { FlushMark } from './records.ts';
export { SegmentedLog } from './segmented-log.ts';
