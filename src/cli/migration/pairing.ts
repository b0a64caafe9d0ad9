// For a migration from dtm, pairs dtm's store (its database) with one cluster, by an id that both
// record. The store keeps it in a marker. The router is the proxy that sends each client request to
// dtm or to Assent, by the migration's phase: from `dtm` (all to dtm) to `assent` (all to Assent).
//
// Invariants
//   MR1. Before the store has the marker, no request goes to Assent, and no transaction is fenced
//        (given a status that makes dtm leave it alone, store.ts).
//   MR2. The marker is written first, then the cluster records the id, then the marker is
//        confirmed. So an interrupted pairing can be repeated, and a confirmed marker is refused by
//        a cluster that lacks its id: one that was set up anew under the same name, or restored to
//        an earlier time.

import { randomBytes } from 'node:crypto';
import type { Cluster } from '../cluster.ts';
import { Failure } from '../failure.ts';
import { type Migration, reachedPhase } from './phases.ts';
import { type DtmStore, type Stage, type StoreMarker, stageOf } from './store.ts';

export type Pairing =
  /** The store and the cluster are paired, or may be paired. */
  | 'fits'
  /** The store has no marker, and the cluster has migrated another store. */
  | 'otherStore'
  /** Another cluster has taken the store's transactions, or this one has forgotten them. */
  | 'otherCluster';

/**
 * What shows whether a migration without an id (begun by release 0.13 or 0.14) belongs to this
 * store. `open` transactions are unfinished and not fenced. `moving` ones are fenced for an import.
 */
export interface StoreContents {
  readonly hasOpen: boolean;
  readonly hasMoving: boolean;
  /** The cluster has imported a gid from the store's first page. */
  readonly hasImported: boolean;
}

export function pairingByMarker(migration: Migration, marker: StoreMarker): Pairing {
  const { id = null, clusterId } = migration;
  if (id !== null) return id === marker.id ? 'fits' : 'otherCluster';
  return marker.clusterId === clusterId && !marker.isConfirmed ? 'fits' : 'otherCluster';
}

export function pairingByContents({ phase, router }: Migration, contents: StoreContents): Pairing {
  if (phase === 'dtm') return contents.hasMoving ? 'otherCluster' : 'fits';
  // A mismatch is caught later in these phases: the router asks the store for each gid, and the
  // import compares each record.
  if (phase !== 'assent') return 'fits';
  // `hasImported` can be false because imported transactions expire. So the router's phase counts
  // too: the router checks the pairing, and for `assent` the fence, before it reports a phase.
  const isKnown = contents.hasImported || router?.phase === 'assent' || router?.phase === 'import';
  return isKnown && !contents.hasOpen ? 'fits' : 'otherStore';
}

async function contentsOf(
  cluster: Cluster,
  store: DtmStore,
  { phase }: Migration,
): Promise<StoreContents> {
  const stages = new Set<Stage>();
  for await (const summaries of store.summaries('unfinished'))
    for (const { status } of summaries) stages.add(stageOf(status));
  let hasImported = false;
  for await (const summaries of phase === 'assent' ? store.summaries('all') : []) {
    if (summaries.length === 0) continue;
    const gids = summaries.map(({ gid }) => gid);
    const { found } = await cluster.call('POST /v1/migration/lookup', { gids }, { effect: 'none' });
    hasImported = found.includes('imported');
    break;
  }
  return { hasOpen: stages.has('open'), hasMoving: stages.has('moving'), hasImported };
}

/** Determines the pairing without changing anything. */
export async function pairingOf(
  cluster: Cluster,
  store: DtmStore,
  migration: Migration,
): Promise<Pairing> {
  const marker = await store.readMarker();
  if (marker !== undefined) return pairingByMarker(migration, marker);
  if (typeof migration.id === 'string') return 'otherStore';
  return pairingByContents(migration, await contentsOf(cluster, store, migration));
}

/** @throws Failure unless the store and the cluster are paired, or may be paired */
export async function requirePairable(
  cluster: Cluster,
  store: DtmStore,
  migration: Migration,
): Promise<void> {
  const pairing = await pairingOf(cluster, store, migration);
  if (pairing !== 'fits') throw mismatch(pairing, await store.readMarker());
}

/** The phase in which a router starts. @throws Failure */
export async function firstPhaseOf(
  cluster: Cluster,
  store: DtmStore,
  migration: Migration,
): Promise<Migration['phase']> {
  const pairing = await pairingOf(cluster, store, migration);
  if (pairing === 'fits') return reachedPhase(migration);
  // Another store can start in the phase `dtm` only if no migration is under way. Otherwise Assent
  // has gids of the same clients, which dtm would treat as new transactions.
  const isIdle = migration.phase === 'dtm' || migration.phase === 'assent';
  if (pairing === 'otherStore' && isIdle) return 'dtm';
  throw mismatch(pairing, await store.readMarker());
}

/**
 * Pairs the store with the cluster, idempotently.
 *
 * @param adopts whether to take the store over from another cluster
 *
 * @throws Failure
 */
export async function pair(
  cluster: Cluster,
  store: DtmStore,
  adopts = false,
): Promise<StoreMarker> {
  const migration = await cluster.call('GET /v1/migration', {});
  const { clusterId, id: ownId = null } = migration;
  const pairing = await pairingOf(cluster, store, migration);
  const fresh = { id: randomBytes(16).toString('hex'), clusterId, isConfirmed: false };
  if (pairing === 'otherCluster' && adopts && ownId === null)
    await store.writeMarker({ ...fresh, isAdopted: true }, 'replace');
  else if (pairing === 'fits') await store.writeMarker({ ...fresh, isAdopted: false }, 'ifAbsent');
  else throw mismatch(adopts ? 'otherStore' : pairing, await store.readMarker());
  // Read the marker back, because another cluster may have written its own first.
  const marker = await store.readMarker();
  if (marker === undefined || pairingByMarker(migration, marker) !== 'fits')
    throw mismatch('otherCluster', marker);
  if (marker.isConfirmed) return marker;
  await cluster.call('POST /v1/migration/id', { id: marker.id }, { effect: 'idempotent' });
  await store.writeMarker({ ...marker, isConfirmed: true }, 'replace');
  return marker;
}

function mismatch(pairing: Exclude<Pairing, 'fits'>, marker: StoreMarker | undefined): Failure {
  if (pairing === 'otherStore') {
    return refusal(
      "this cluster's migration is about another store of dtm",
      'Use dtm\'s configuration file, environment variables and bolt file. To migrate a further store, as after a rehearsal, run "assent cutover reset" first.',
    );
  }
  const owner = marker
    ? `the migration ${marker.id} of the cluster ${marker.clusterId}`
    : 'a migration';
  return refusal(
    `dtm's store belongs to ${owner}, which this cluster does not know`,
    'Go on with that cluster. Only if it will never run again, use "assent import dtm --adopt" (docs/migrating.md).',
  );
}

function refusal(message: string, hint: string): Failure {
  return new Failure('notPossible', 'NOT_POSSIBLE', message, hint);
}
