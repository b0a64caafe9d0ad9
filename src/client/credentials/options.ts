// Validates the client option `targets`: the credentials with which a workflow worker calls each
// target service (docs/reference/client.md "Credentials of targets"). Pure.

import {
  checkedEntry,
  ENTRIES_MAX,
  type EntryRules,
  ensure,
  GRPC_TARGET,
  InvalidEntryError,
  ORIGIN,
  type TargetCredentials,
} from '../../shared/credentials/entry.ts';
import { UsageError } from '../core/errors.ts';

const WORKER_ENTRY_RULES: EntryRules = {
  moreFields: [],
  targetOf(text) {
    if (ORIGIN.test(text)) return URL.canParse(text) ? new URL(text).origin : undefined;
    return GRPC_TARGET.test(text) ? text.toLowerCase() : undefined;
  },
};

/** Validates the entries, and normalizes their `target` and `pathPrefix`. @throws UsageError */
export function checkedTargets(
  targets: readonly TargetCredentials[],
): readonly (TargetCredentials & { readonly pathPrefix: string })[] {
  const isList: boolean = Array.isArray(targets);
  const seen = new Set<string>();
  try {
    ensure(isList && targets.length <= ENTRIES_MAX, 'targets', `must list at most ${ENTRIES_MAX}`);
    return targets.map((one, at) => {
      const entry = checkedEntry(one, `targets[${at}]`, WORKER_ENTRY_RULES);
      const scope = entry.target + entry.pathPrefix;
      ensure(!seen.has(scope), `targets[${at}]`, 'has the target and prefix of an earlier one');
      seen.add(scope);
      return entry;
    });
  } catch (error) {
    throw error instanceof InvalidEntryError ? new UsageError(error.message) : error;
  }
}
