// Checks that the migration router, which sends each request to dtm or to Assent, reads the same
// database (store) as dtm. With another store it would mistake dtm's gids for new ones, and send
// their further requests to Assent.

import { setTimeout as delay } from 'node:timers/promises';
import { type DtmStore, fieldsOf, stageOf } from './store.ts';
import type { Upstream } from './upstream.ts';

const SAMPLE = 20;
/** The wait for dtm is short, because the router sends no status reports meanwhile. */
const WAIT_MS_MAX = 3_000;

/**
 * Checks that a sample of dtm's gids is in the store. Passes if dtm is down, so that new gids can
 * still go to Assent. @throws if the store lacks one of dtm's gids
 */
export async function requireSameStore(store: DtmStore, dtm: Upstream): Promise<void> {
  const path = `/api/dtmsvr/all?limit=${SAMPLE}`;
  const response = await Promise.race([
    dtm.once({ method: 'GET', path, headers: {}, body: Buffer.alloc(0) }, 'http'),
    delay(WAIT_MS_MAX, undefined, { ref: false }),
  ]).catch(() => undefined);
  const listed = fieldsOf(response?.body.toString() ?? '')['transactions'];
  for (const one of Array.isArray(listed) ? listed.slice(0, SAMPLE) : []) {
    const gid = (one as { gid?: unknown } | null)?.gid;
    if (typeof gid !== 'string' || (await store.statusOf(gid)) !== undefined) continue;
    throw new Error(
      `dtm has the gid ${gid}, and the router's store has not; start the router with dtm's configuration file, environment variables and bolt file`,
    );
  }
}

/**
 * Checks that the import has fenced every unfinished transaction: given it a status that makes dtm
 * leave it alone (store.ts). Runs before the router stops reading its store. @throws if one is not
 * fenced, which means that the import has read another store
 */
export async function requireFenced(store: DtmStore): Promise<void> {
  for await (const summaries of store.summaries('unfinished')) {
    const open = summaries.find(({ status }) => stageOf(status) === 'open');
    if (open === undefined) continue;
    throw new Error(
      `the import has not fenced ${open.gid} in the router's store; run it again with the router's configuration file, environment variables and bolt file`,
    );
  }
}
