// The door of the archive and of scheduled backups.

export { safekeepingStatus } from './status.ts';
export { Safekeeping } from './task.ts';
