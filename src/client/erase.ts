// Erases finished transactions through /v1/erasures (docs/reference/erasure.md).

import type { CallOptions, Coordinator } from './coordinator/coordinator.ts';
import { HttpCoordinator } from './coordinator/http-coordinator.ts';
import { checkStep } from './core/arguments.ts';
import { UsageError } from './core/errors.ts';

/** Give either `gids` or `label`. */
export interface EraseOptions extends CallOptions {
  readonly gids?: readonly string[];
  /** Such as `customer=c-17`. */
  readonly label?: string;
  /** Also erases failed transactions of which steps are done or in doubt. */
  readonly force?: boolean;
  /** For the audit log. */
  readonly reason?: string;
  /** Only previews. Its count may be a lower bound. */
  readonly dryRun?: boolean;
}

export interface EraseResult {
  /** The transactions that this call has erased, with children and earlier runs. */
  readonly count: number;
  /** The families that were not erased. Their data is still stored. */
  readonly blocked: readonly {
    readonly gid: string;
    readonly kind: 'unfinished' | 'needs_force';
    readonly message: string;
  }[];
  /** Gids that were never used, or have expired. */
  readonly notFound: readonly string[];
}

interface ErasureResponse extends Omit<EraseResult, 'blocked'> {
  readonly families: readonly { readonly obstacle: EraseResult['blocked'][number] | null }[];
  readonly complete: boolean;
}

const FIELDS = {
  gids: true,
  label: true,
  force: true,
  reason: true,
  dryRun: true,
  signal: true,
} as const;

/** @internal */
export async function erase(coordinator: Coordinator, options: EraseOptions): Promise<EraseResult> {
  if (!(coordinator instanceof HttpCoordinator))
    throw new UsageError('erasure needs an HTTP client, and this one uses gRPC');
  checkStep(options, 'the options of erase', FIELDS);
  const { signal, ...request } = options;
  for (let count = 0; ; ) {
    const body: unknown = await coordinator.send('/v1/erasures', request, { signal });
    const { families, notFound, complete, ...part } = body as ErasureResponse;
    count += part.count;
    if (complete || request.dryRun === true)
      return { count, blocked: families.flatMap(({ obstacle }) => obstacle ?? []), notFound };
  }
}
