// Liveness, startup and readiness of this node, for probes.
//
// `livez` says that the process makes progress. It ignores leaders, peers and disk space, because a
// restart helps none of those. `readyz` says that a client's write can be served now, here or by
// forwarding. A node that has lost its leader stays ready for a while: otherwise every election
// would take all nodes out of the load balancer at the same instant.

import type { NodeStatusSource } from './status-source.ts';

export interface Check {
  readonly name: string;
  readonly ok: boolean;
}

const LAG_ENTRIES_MAX = 10_000;

export class Health {
  /**
   * Set on a learner (a non-voting member) of a managed cluster. It still serves clients, but
   * reports that it is not ready.
   */
  isStandby = false;
  readonly #source: NodeStatusSource;
  readonly #leaderGraceMs: number;
  #draining = false;
  readonly #drain = new AbortController();

  constructor(source: NodeStatusSource, electionTimeoutMs: number) {
    this.#source = source;
    this.#leaderGraceMs = Math.max(3_000, 2 * electionTimeoutMs);
  }

  get draining(): boolean {
    return this.#draining;
  }

  get drainSignal(): AbortSignal {
    return this.#drain.signal;
  }

  /** Marks the node as not ready, permanently. */
  drain(): void {
    this.#draining = true;
    this.#drain.abort();
  }

  started(): boolean {
    return this.#source.startup().phase === 'running';
  }

  readiness(): readonly Check[] {
    const raft = this.#source.raft();
    const operations = this.#source.operations();
    const lag = raft === undefined ? 0 : raft.commitIndex - raft.appliedIndex;
    return [
      { name: 'not_draining', ok: !this.#draining },
      { name: 'started', ok: this.started() },
      {
        name: 'known_leader',
        ok: raft !== undefined && this.#source.leaderMissingMs() <= this.#leaderGraceMs,
      },
      ...(this.isStandby ? [{ name: 'voter', ok: false }] : []),
      { name: 'applied_lag', ok: lag <= LAG_ENTRIES_MAX },
      // The cluster accepts requests from this node only once the node's session is open.
      { name: 'session', ok: operations?.sessionOpen === true },
      // A recovering node may have lost log entries that it had acknowledged.
      { name: 'log_whole', ok: this.#source.log()?.recovering === undefined },
      // A node with a hung disk gets no entries, so it cannot learn a request's outcome.
      {
        name: 'disk_answers',
        ok: (this.#source.log()?.writePendingMs ?? 0) <= this.#leaderGraceMs,
      },
    ];
  }
}

/** Formats the checks as etcd and Kubernetes do. */
export function checksText(checks: readonly Check[]): string {
  return checks
    .map(({ name, ok }) => `[${ok ? '+' : '-'}]${name} ${ok ? 'ok' : 'failed'}\n`)
    .join('');
}
