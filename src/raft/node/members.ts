// The membership API that the layers above use.

import type {
  Amendment,
  ChangeRefusal,
  ChangeResult,
  Instant,
  MembersChange,
  MembersView,
  RaftCore,
} from '../core/index.ts';

export interface RaftMembersDeps {
  readonly core: RaftCore;
  readonly now: () => Instant;
  /** Executes the core's pending effects. */
  readonly run: () => void;
}

export class RaftMembers {
  readonly #deps: RaftMembersDeps;
  readonly #viewListeners: ((view: MembersView) => void)[] = [];
  readonly #removedListeners: (() => void)[] = [];
  #notified: MembersView;

  constructor(deps: RaftMembersDeps) {
    this.#deps = deps;
    this.#notified = this.view();
  }

  view(): MembersView {
    return this.#deps.core.membersView();
  }

  /** A dry run of `change`. */
  assess(change: MembersChange): ChangeResult {
    return this.#deps.core.assessChange(change);
  }

  /** Begins a change. `view` shows its progress. */
  change(change: MembersChange): ChangeResult {
    const { core, now, run } = this.#deps;
    const result = core.changeMembers(change, now());
    run();
    return result;
  }

  /**
   * Changes addresses or the cluster version, but no member's role. Returns undefined if the new
   * configuration was appended.
   */
  amend(amendment: Amendment): ChangeRefusal | undefined {
    const { core, now, run } = this.#deps;
    const refusal = core.amendConfiguration(amendment, now());
    run();
    return refusal;
  }

  onView(listener: (view: MembersView) => void): void {
    this.#viewListeners.push(listener);
  }

  /** `listener` runs when this node's removal is committed, and the node should stop. */
  onRemoved(listener: () => void): void {
    this.#removedListeners.push(listener);
  }

  /** Called by the node when the core has handled events. */
  stepped(): void {
    const view = this.view();
    if (view.current === this.#notified.current && view.committed === this.#notified.committed)
      return;
    this.#notified = view;
    for (const listener of this.#viewListeners) listener(view);
  }

  /** Called by the node on the core's `removed` effect. */
  removed(): void {
    for (const listener of this.#removedListeners) listener();
  }
}
