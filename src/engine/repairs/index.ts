// Plans a repair: an operator's manual change to one transaction. Nothing here writes.

export { changedNames } from './headers.ts';
export {
  planMismatch,
  planRepair,
  possibleRepairs,
  type RepairReport,
  repairReport,
} from './repair.ts';
export { planBulkRelease, type ReleaseOptions } from './typed-workflows/sleepers.ts';
