// The development routes that read cluster time (docs/reference/glossary.md) and skip it forward, for tests.

import type { z } from 'zod';
import { DEV_ENDPOINTS } from '../../../contract/index.ts';
import type { Call } from '../../admin/call.ts';
import { type V1Deps, v1Route } from '../../admin/index.ts';
import type { Route } from '../../http/route.ts';
import type { TimeSkipper } from './skipper.ts';

const READ = 'GET /v1/dev/time';
const SKIP = 'POST /v1/dev/time';

type Time = z.output<(typeof DEV_ENDPOINTS)[typeof READ]['response']>;
type SkipInput = z.output<(typeof DEV_ENDPOINTS)[typeof SKIP]['input']>;

function timeOf({ replica }: Call): Time {
  return { nowMs: replica.raft.logTimeNowMs() };
}

export function timeRoutes(deps: V1Deps, skipper: TimeSkipper): readonly Route[] {
  async function skip(input: SkipInput, call: Call): Promise<Time> {
    // Also give up when the node is shutting down, because shutdown waits for this request.
    const isGone = (): boolean => call.request.isGone() || deps.health.draining;
    await skipper.skip(call.replica, { ...input, isGone });
    return timeOf(call);
  }

  return [
    v1Route(deps, READ, DEV_ENDPOINTS[READ], (_input, call) => timeOf(call)),
    v1Route(deps, SKIP, DEV_ENDPOINTS[SKIP], skip),
  ];
}
