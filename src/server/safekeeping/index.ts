// The door of the archive and of scheduled backups.

export { Safekeeping } from './safekeeping.ts';
export { safekeepingStatus } from './status.ts';
