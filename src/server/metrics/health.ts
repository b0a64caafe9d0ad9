// Liveness, startup and readiness of this node, for probes.
//
// `livez` says that the process makes progress, and nothing of leaders, peers or disk space: a
// restart helps none of those. `readyz` says that a client's write can be served now, here or by
// forwarding. A lost leader keeps it at ready for a while: otherwise every election would empty the
// load balancers of all nodes at the same instant.

import type { NodeStatusSource } from './status-source.ts';

export interface Check {
  readonly name: string;
  readonly ok: boolean;
}

const LAG_ENTRIES_MAX = 10_000;

export class Health {
  /**
   * Set on a learner of a managed cluster. It still serves clients, but reports that it is not
   * ready.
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

  /** From here on the node is not ready; it does not become so again. */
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
      { name: 'session', ok: operations?.sessionOpen === true },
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
