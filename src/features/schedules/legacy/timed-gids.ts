// Which triggers keep a gid with their time, for the programs of releases before 1.0.0-rc.3. Those
// read `flow.scheduledTime` from the gid, and do not mark the random id of a trigger that has none.

import type { Schedule } from '../schedule.ts';

const SDKS = /^(?:assent-client|Go-http-client)/;
const RANDOM_ID = /^(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[2-7A-Z]{26})$/;

export function mayBeRandomId(requestId: string, userAgent: string): boolean {
  return SDKS.test(userAgent) && RANDOM_ID.test(requestId);
}

/** An SDK says so itself, and of a workflow's workers nobody else knows. */
export function impliesStableGids(type: Schedule['type'], userAgent: string): boolean {
  return type !== 'workflow' && !SDKS.test(userAgent);
}

export function needsTimedGid({ hasStableGids, type }: Schedule, mayBeRandom: boolean): boolean {
  return hasStableGids !== true && (type === 'workflow' || mayBeRandom);
}
