// Proposes admin commands, and notifies watchers of changes.

import type { Cancel } from '../../base/ports.ts';
import { CLUSTER_VERSION_MIN, clusterVersionOf } from '../../raft/index.ts';
import { type AdminCommand, decodeAdminResult } from '../admin/index.ts';
import type { Actor, AdminRejection } from '../commands/index.ts';
import type { ReadableState } from '../state/index.ts';
import type { Store } from '../store/index.ts';
import { notFinalized } from '../transaction/index.ts';
import type { LocalCoordinator } from './coordinator.ts';
import type { RejectionCode } from './types.ts';

export type ProposalOutcome<Result> =
  /** The command has been applied on this node, at this log index. */
  | { readonly kind: 'done'; readonly index: number; readonly result: Result }
  | {
      readonly kind: 'failed';
      readonly code:
        | AdminRejection
        | RejectionCode
        | 'NOT_FINALIZED'
        | 'OUTCOME_UNKNOWN'
        | 'INTERNAL';
      readonly message: string;
    };

interface AdminDeps {
  readonly store: Pick<Store, 'apply'>;
  readonly coordinator: () => Pick<LocalCoordinator, 'repair' | 'readNewest'>;
  readonly timeoutMs: number;
}

interface Watcher {
  readonly name: string;
  readonly listener: (state: ReadableState) => void;
}

export class Admin {
  readonly #deps: AdminDeps;
  #watchers: readonly Watcher[] = [];

  constructor(deps: AdminDeps) {
    this.#deps = deps;
  }

  /** Whether the cluster changes nothing until its upgrade is finalized, or this node is still empty. */
  get isOutdated(): boolean {
    return !this.isAtLeast(CLUSTER_VERSION_MIN);
  }

  /**
   * Whether this node has applied that cluster version: the replicated number that enables new
   * formats, and that finalizing an upgrade raises. It never decreases.
   */
  isAtLeast(version: number): boolean {
    return this.clusterVersion >= version;
  }

  /** The cluster version in this node's applied state. */
  get clusterVersion(): number {
    return clusterVersionOf(this.#deps.store.apply.configuration);
  }

  /** This node's applied state. Do not keep a reference: installing a snapshot replaces it. */
  get state(): ReadableState {
    return this.#deps.store.apply;
  }

  /**
   * Resolves when the command is applied on this node. Unlike client requests, admin commands also
   * run during a post-restore quarantine.
   */
  async propose<Input, Result>(
    command: AdminCommand<Input, Result>,
    input: Input,
    { actor, reason = '' }: { readonly actor: Actor; readonly reason?: string | undefined },
  ): Promise<ProposalOutcome<Result>> {
    const coordinator = this.#deps.coordinator();
    const { name, since } = command;
    if (since !== undefined && !this.isAtLeast(since)) {
      const read = await coordinator.readNewest(() => Promise.resolve(this.isAtLeast(since)));
      if (read.kind === 'rejected')
        return { kind: 'failed', code: read.code, message: read.message };
      if (!read.value)
        return { kind: 'failed', code: 'NOT_POSSIBLE', message: notFinalized(since) };
    }
    const request = {
      kind: 'directive',
      name,
      input: JSON.stringify(input),
      actor,
      reason,
    } as const;
    const outcome = await coordinator.repair(request, this.#deps.timeoutMs);
    if (outcome.kind !== 'applied') {
      const code = outcome.kind === 'rejected' ? outcome.code : 'OUTCOME_UNKNOWN';
      return { kind: 'failed', code, message: outcome.message };
    }
    const { result } = outcome;
    if (result.kind === 'success') {
      const [index, value] = decodeAdminResult(result);
      return { kind: 'done', index, result: value as Result };
    }
    const code = result.kind === 'error' ? (result.code as AdminRejection | undefined) : undefined;
    return { kind: 'failed', code: code ?? 'INTERNAL', message: result.message };
  }

  /**
   * Calls `listener` now, whenever the replicated collection `name` changes (before the scheduler
   * and clients are notified), and when a snapshot is installed.
   */
  watch({ name }: { readonly name: string }, listener: (state: ReadableState) => void): Cancel {
    const watcher = { name, listener };
    this.#watchers = [...this.#watchers, watcher];
    listener(this.state);
    return () => {
      this.#watchers = this.#watchers.filter((other) => other !== watcher);
    };
  }

  /** Notifies the watchers of these collections, or all watchers if `names` is absent. */
  changed(names?: ReadonlySet<string>): void {
    for (const { name, listener } of this.#watchers) {
      if (names === undefined || names.has(name)) listener(this.state);
    }
  }
}
