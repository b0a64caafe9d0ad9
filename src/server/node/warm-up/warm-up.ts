// Decides when a follower rehearses, with what, and how fast. A follower runs neither the rules, nor
// the scheduler, the APIs or the calls. Without a rehearsal it would interpret and compile them when
// it takes over, and be slow for some seconds.
//
// Invariants: a node rehearses only while it follows, and at most once in each period of load. A
// failure ends the rehearsals, and nothing else.

import type { Cancel, Clock, Logger } from '../../../base/ports.ts';
import type { LocalReplica } from '../../../engine/replica/index.ts';
import type { Transaction } from '../../../engine/transaction/index.ts';
import type { Config } from '../../config/index.ts';
import { AT_ONCE, type Kind, type Rehearsal } from './rehearsal.ts';

interface WarmUpPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly engine: {
    readonly raft: Pick<LocalReplica['raft'], 'leadership' | 'logTimeNowMs'>;
    readonly monitor: Pick<LocalReplica['monitor'], 'history'>;
    readonly coordinator: Pick<LocalReplica['coordinator'], 'list'>;
  };
  readonly newRehearsal: () => Pick<Rehearsal, 'open' | 'run' | 'close'>;
}

const CHECK_INTERVAL_MS = 2_000;
/** So many transactions in the last two minutes are load. Cold code copes with fewer. */
const LOAD_MIN = 10_000;
/** With fewer, the process may be idle, and V8 then frees memory by discarding compiled code. */
const QUIET_MAX = 1_000;
const TRANSACTIONS = 1_500;
/** Between two groups of `AT_ONCE`. It spreads the work over half a minute. */
const PAUSE_MS = 50;
const SAMPLE = {
  status: undefined,
  type: undefined,
  createdFromMs: undefined,
  createdToMs: undefined,
  position: '',
  limit: 50,
  bytesMax: 256 * 1024,
};

export class WarmUp {
  readonly #ports: WarmUpPorts;
  #cancel: Cancel | undefined;
  #isStopped = false;
  #isWarm = false;

  constructor(ports: WarmUpPorts, { raft }: Config) {
    this.#ports = ports;
    if (raft.warmFollowers) this.#checkLater();
  }

  /** A rehearsal ends after its current transactions. */
  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  get #isWanted(): boolean {
    return !this.#isStopped && !this.#ports.engine.raft.leadership().isLeader;
  }

  #checkLater(): void {
    this.#cancel = this.#ports.clock.after(CHECK_INTERVAL_MS, () => void this.#check());
  }

  async #check(): Promise<void> {
    try {
      await this.#warmIfNeeded();
      if (!this.#isStopped) this.#checkLater();
    } catch (error) {
      this.#ports.logger.warn(
        { error },
        'the warm-up has failed; as a new leader, this node will be slow at first',
      );
    }
  }

  async #warmIfNeeded(): Promise<void> {
    const { monitor, raft, coordinator } = this.#ports.engine;
    const load = monitor.history(raft.logTimeNowMs()).reduce((sum, { begun }) => sum + begun, 0);
    if (load <= QUIET_MAX) this.#isWarm = false;
    if (this.#isWarm || load < LOAD_MIN) return;
    // A leader under load warms up by itself.
    if (this.#isWanted) {
      const sample = await coordinator.list(SAMPLE);
      if (sample.kind !== 'value' || sample.value.transactions.length === 0) return;
      await this.#rehearse(sample.value.transactions.map(kindOf));
    }
    this.#isWarm = true;
  }

  async #rehearse(kinds: readonly Kind[]): Promise<void> {
    const { clock, logger, newRehearsal } = this.#ports;
    const rehearsal = newRehearsal();
    const startedMs = clock.monotonicMs();
    let count = 0;
    logger.info({}, 'a warm-up begins, on ports of its own at 127.0.0.1 (raft.warmFollowers)');
    try {
      await rehearsal.open();
      while (count < TRANSACTIONS && this.#isWanted) {
        const from = count % kinds.length;
        const group = kinds.slice(from, from + AT_ONCE);
        await rehearsal.run(group);
        count += group.length;
        await new Promise<void>((resolve) => clock.after(PAUSE_MS, resolve));
      }
    } finally {
      await rehearsal.close();
    }
    const durationMs = Math.round(clock.monotonicMs() - startedMs);
    logger.info({ count, durationMs }, 'the warm-up has ended');
  }
}

function kindOf({ definition: { type, protocol, options } }: Transaction): Kind {
  return { type, protocol: protocol === 'grpc' ? 'grpc' : 'http', waits: options.waitResult };
}
