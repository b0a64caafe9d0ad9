// Sets the phase of a migration from dtm (contract/migration.ts lists the phases), and waits for
// the router to enter it. The router is the proxy that sends each request to dtm or to Assent.

import type { InputOf, ResponseOf } from '../../contract/index.ts';
import type { Cluster } from '../cluster.ts';
import { Failure } from '../failure.ts';

export type Migration = ResponseOf<'GET /v1/migration'>;
export type Phase = Migration['phase'];

const POLL_MS = 25;

/**
 * The phase that has taken effect: the router's, which may lag behind the cluster's. But `import`
 * and `assent` count at once, because an import also works without a router.
 */
export function reachedPhase({ phase, router }: Migration): Phase {
  return phase === 'import' || phase === 'assent' ? phase : (router?.phase ?? 'dtm');
}

/**
 * Does not wait if `waitMs` is 0, or if the phase is `assent` and no router runs.
 * @throws Failure if the router has not reached the phase within `waitMs`
 */
export async function setPhase(
  cluster: Cluster,
  input: InputOf<'POST /v1/migration/phase'>,
  waitMs = 60_000,
): Promise<Migration> {
  const untilMs = performance.now() + waitMs;
  let migration = await cluster.call('POST /v1/migration/phase', input, { effect: 'idempotent' });
  while (waitMs > 0 && migration.router?.phase !== input.phase) {
    const { router } = migration;
    // A router that starts later begins in this phase.
    if (router?.isLive !== true && input.phase === 'assent') break;
    if (performance.now() >= untilMs) {
      const cause =
        router?.isLive === true
          ? (router.problem ?? 'it waits for requests to dtm')
          : 'it has stopped';
      const message = `the router has not reached the phase ${input.phase}: ${cause}`;
      throw new Failure(
        'outcomeUnknown',
        'CHANGE_UNFINISHED',
        message,
        'It keeps trying. See "assent cutover status".',
      );
    }
    await cluster.pause(POLL_MS);
    migration = await cluster.call('GET /v1/migration', {});
  }
  return migration;
}
