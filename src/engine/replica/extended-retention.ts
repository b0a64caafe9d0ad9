// Keeps finished transactions beyond their expiry, for up to 30 days, while the nodes have room.
//
// A transaction's own retention, a day by default, is a promise on which gids and tombstones rely.
// The extension is only the leader's choice of when to delete, so no replicated rule depends on it.
//
// Invariants
//   XR1. The extension never lets a transaction be deleted before its own expiry.
//   XR2. What one member has no room for is deleted on all members, the oldest first.

import type { Identity, SegmentedLog } from '../log/index.ts';
import type { Members } from '../members/index.ts';
import type { Store } from '../store/index.ts';

const DAY_MS = 86_400_000;
const EXTENDED_RETENTION_MS = 30 * DAY_MS;
/** The first cluster version whose new clusters extend the retention. */
const EXTENSION_VERSION = 20;
/** The rest of the disk is for a snapshot, which is a second copy, and for unfinished work. */
const DISK_SHARE = 1 / 3;
const MEMORY_SHARE = 1 / 8;

export interface ExtensionConfig {
  /** The retention that the operator has set, if any. It is read on each use. */
  readonly finishedMs: number | undefined;
  /** The memory of the node's container or machine. */
  readonly memoryBytes: number;
}

export interface Extension {
  /** How long after its end a transaction is kept. */
  readonly keepMs: number;
  /** What expires up to this time is not extended, because a member has no room for it. */
  readonly earlyUntilMs: number;
}

export const NO_EXTENSION: Extension = { keepMs: 0, earlyUntilMs: 0 };

/**
 * A retention that the operator sets also applies to the transactions that are extended by then.
 * Otherwise, raising the retention would delete all but a day of the history.
 */
function keepMsOf(config: ExtensionConfig | undefined, bootstrapVersion = 1): number {
  if (config === undefined || bootstrapVersion < EXTENSION_VERSION) return 0;
  return Math.min(config.finishedMs ?? EXTENDED_RETENTION_MS, EXTENDED_RETENTION_MS);
}

interface OwnStorage {
  readonly identity: Pick<Identity, 'version'>;
  readonly log: Pick<SegmentedLog, 'spareBytes'>;
  readonly store: Pick<Store, 'historyFileSizes'>;
}

/** Only the leader knows what the other members have no room for (XR2). */
export function extensionOf(
  replica: OwnStorage & { readonly members: Pick<Members, 'diskQuorum'> },
  config: ExtensionConfig | undefined,
): Extension {
  const ownMs = ownEarlyExpiryMs(replica, config) ?? 0;
  return {
    keepMs: keepMsOf(config, replica.identity.version),
    earlyUntilMs: Math.max(ownMs, replica.members.diskQuorum.earlyExpiryMs),
  };
}

/** When a finished transaction may be deleted (XR1). */
export function deletableAtMs(
  { endedMs, expiresMs }: { readonly endedMs: number; readonly expiresMs: number },
  { keepMs, earlyUntilMs }: Extension,
): number {
  return expiresMs <= earlyUntilMs ? expiresMs : Math.max(expiresMs, endedMs + keepMs);
}

/** Whatever expires up to this time may be deleted at `timeMs`, unless the time has jumped. */
export function unextendedUntilMs(timeMs: number, { keepMs, earlyUntilMs }: Extension): number {
  // No transaction expires less than a day after its end.
  return Math.min(timeMs, Math.max(earlyUntilMs, timeMs - Math.max(0, keepMs - DAY_MS)));
}

/**
 * The expiry up to which files must be deleted, so that the others fit into this node's share of
 * disk and memory. Undefined: all fit. Deleting files does not change the result, so the leader may
 * act on a report that is out of date.
 */
export function ownEarlyExpiryMs(
  { identity, log, store }: OwnStorage,
  config: ExtensionConfig | undefined,
): number | undefined {
  if (config === undefined || keepMsOf(config, identity.version) === 0) return undefined;
  const files = store.historyFileSizes();
  let diskLeft = DISK_SHARE * files.reduce((sum, file) => sum + file.diskBytes, log.spareBytes());
  let memoryLeft = MEMORY_SHARE * config.memoryBytes;
  for (const file of files.toSorted((a, b) => b.lastExpiryMs - a.lastExpiryMs)) {
    diskLeft -= file.diskBytes;
    memoryLeft -= file.memoryBytes;
    if (diskLeft < 0 || memoryLeft < 0) return file.lastExpiryMs;
  }
  return undefined;
}
