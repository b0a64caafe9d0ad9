// Jobs: an operator's repair, such as a retry, applied in bulk to all unfinished transactions that
// match a filter (docs/reference/repair.md).

import type { Feature } from '../../server/admin/feature.ts';
import { JOBS_ENGINE } from './engine.ts';
import { jobHandlers } from './routes.ts';

export function jobs(): Feature {
  return { ...JOBS_ENGINE, routes: jobHandlers() };
}
