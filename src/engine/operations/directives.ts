// How a node gives a directive to the cluster, and how its parts hear that documents have changed.
//
// Owns: that no directive leaves before every member knows what one is. Does not own: what a directive does
// (machine/admin).

import { clusterVersionOf } from '../../raft/index.ts';
import {
  type Actor,
  type Asker,
  DIRECTIVES_VERSION,
  type DirectiveAnswer,
  type DirectiveInput,
  type DirectiveName,
  type DirectiveRefusal,
  type OperationRequest,
} from '../machine/index.ts';
import type { ReadableState } from '../state/index.ts';
import type { Store } from '../store/index.ts';
import type { LocalCoordinator } from './coordinator.ts';
import type { RefusalCode } from './types.ts';

export type Directed<Answer> =
  /** It has been applied on this node, at this index of the log. */
  | { readonly kind: 'done'; readonly index: number; readonly answer: Answer }
  | {
      readonly kind: 'failed';
      readonly code: DirectiveRefusal | RefusalCode | 'OUTCOME_UNKNOWN' | 'INTERNAL';
      readonly message: string;
    };

interface DirectivesDeps {
  readonly store: Pick<Store, 'apply'>;
  readonly coordinator: () => Pick<LocalCoordinator, 'repair' | 'readNewest'>;
  readonly timeoutMs: number;
}

export const NOT_FINALIZED = `this needs cluster version ${DIRECTIVES_VERSION}; upgrade all nodes, and then run "assent upgrade finalize"`;

export class Directives {
  readonly #deps: DirectivesDeps;
  readonly #watchers: {
    readonly name: string;
    readonly listener: (state: ReadableState) => void;
  }[] = [];

  constructor(deps: DirectivesDeps) {
    this.#deps = deps;
  }

  /** False until this node has applied the end of an upgrade. */
  get areKnown(): boolean {
    return this.isAtLeast(DIRECTIVES_VERSION);
  }

  /** Whether this node has applied that cluster version, which never goes back. */
  isAtLeast(version: number): boolean {
    return clusterVersionOf(this.#deps.store.apply.configuration) >= version;
  }

  /** The applied state of this node. It must not be kept, because a snapshot replaces it. */
  get state(): ReadableState {
    return this.#deps.store.apply;
  }

  /** The request in the name of the asker, so that the leader checks and audits it, if the cluster knows how. */
  signed(request: OperationRequest, asker: Asker): OperationRequest {
    return this.areKnown ? { asker, ...request } : request;
  }

  /** A quarantine does not hold it back. */
  async give<N extends DirectiveName>(
    name: N,
    input: DirectiveInput<N>,
    { actor, reason = '' }: { readonly actor: Actor; readonly reason?: string | undefined },
  ): Promise<Directed<DirectiveAnswer<N>>> {
    const coordinator = this.#deps.coordinator();
    if (!this.areKnown) {
      const read = await coordinator.readNewest(() => Promise.resolve(this.areKnown));
      if (read.kind === 'refused')
        return { kind: 'failed', code: read.code, message: read.message };
      if (!read.value) return { kind: 'failed', code: 'NOT_POSSIBLE', message: NOT_FINALIZED };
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
      const code = outcome.kind === 'refused' ? outcome.code : 'OUTCOME_UNKNOWN';
      return { kind: 'failed', code, message: outcome.message };
    }
    const { result } = outcome;
    if (result.kind === 'success') {
      const done = JSON.parse(result.answer ?? '') as { index: number; answer: DirectiveAnswer<N> };
      return { kind: 'done', ...done };
    }
    const code =
      result.kind === 'error' ? (result.code as DirectiveRefusal | undefined) : undefined;
    return { kind: 'failed', code: code ?? 'INTERNAL', message: result.message };
  }

  /**
   * Calls `listener` at once, after every entry that changes the catalog or journal, and after a snapshot. It hears of an
   * entry before the scheduler and the clients do.
   */
  watch({ name }: { readonly name: string }, listener: (state: ReadableState) => void): void {
    this.#watchers.push({ name, listener });
    listener(this.state);
  }

  /** Without names: any collection may have changed. */
  changed(names?: ReadonlySet<string>): void {
    for (const { name, listener } of this.#watchers) {
      if (names === undefined || names.has(name)) listener(this.state);
    }
  }
}
