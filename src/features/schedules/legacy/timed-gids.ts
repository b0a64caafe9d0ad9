// Which schedules keep the time in the gids of their triggers. The workers and the services of releases
// before 1.0.0-rc.3 read it from there, and their SDKs do not mark the random id of a trigger.

import type { Schedule } from '../schedule.ts';

const SDKS = /^(?:assent-client|Go-http-client)/;
const RANDOM_ID = /^(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[2-7A-Z]{26})$/;

export function mayBeRandomId(requestId: string, userAgent: string): boolean {
  return SDKS.test(userAgent) && RANDOM_ID.test(requestId);
}

/**
 * Only for a new schedule, because an old script may declare a stored one again. An SDK says so
 * itself, and of a workflow's workers nobody else knows.
 */
export function impliesStableGids(type: Schedule['type'], userAgent: string): boolean {
  return type !== 'workflow' && !SDKS.test(userAgent);
}
