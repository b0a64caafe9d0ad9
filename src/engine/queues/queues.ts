// The API of queues, on any node. It relays the workers' polls and answers to the leader's
// dispatcher, and follows the leader through a failover.

import type { Clock } from '../../base/ports.ts';
import { hasValidCredentials } from '../authorization/index.ts';
import type { Actor } from '../commands/index.ts';
import { type Admin, type Consensus, IS_QUARANTINED, type PeerRpc } from '../operations/index.ts';
import { type LiveSources, liveQueuesOf, liveWaitOf } from './live.ts';
import {
  type Answer,
  type LiveQueue,
  type LiveWork,
  POLL_WAIT_MS,
  type Poll,
  type WorkItem,
} from './types.ts';

const LEADER_RETRY_MS = 50;
/** How long after a poll's end the leader's response may arrive. */
const RELAY_MS = 1_000;

export interface QueueRejection {
  readonly kind: 'rejected';
  readonly code: 'NO_LEADER' | 'QUARANTINED' | 'OVERLOADED' | 'UNAUTHENTICATED' | 'INVALID_REQUEST';
  readonly message: string;
}

export type PollOutcome =
  | { readonly kind: 'work'; readonly work: readonly WorkItem[] }
  | QueueRejection;

/** `notServing`: the node does not lead yet or any more, or the cluster is in quarantine. */
type LeaderResponse = PollOutcome | { readonly kind: 'notServing' };

const rejection = (code: QueueRejection['code'], message: string): QueueRejection => ({
  kind: 'rejected',
  code,
  message,
});
const NO_WORK: PollOutcome = { kind: 'work', work: [] };
const NOT_SERVING = { kind: 'notServing' } as const;
const NO_LEADER = rejection('NO_LEADER', 'this node reaches no leader that serves queues');
const QUARANTINED = rejection('QUARANTINED', IS_QUARANTINED);
const REVOKED = rejection('UNAUTHENTICATED', 'the credentials have expired or were revoked');
const TOO_MANY_WORKERS = rejection('OVERLOADED', 'the leader has too many workers of queues');

interface QueuesDeps extends LiveSources {
  readonly clock: Clock;
  /** Cluster time. */
  readonly nowMs: () => number;
  readonly aheadOfWallMs: () => number;
  readonly isQuarantined: () => boolean;
  readonly admin: Pick<Admin, 'state' | 'isOutdated'>;
  readonly raft: Pick<Consensus, 'leadership'>;
  readonly rpc: Pick<PeerRpc, 'handle' | 'handleAsLeader' | 'call' | 'callLeader'>;
}

export class Queues {
  readonly #deps: QueuesDeps;
  /** Each function ends the wait of one relayed request for the current leader's response. */
  readonly #interrupts = new Set<() => void>();
  #isStopped = false;

  constructor(deps: QueuesDeps) {
    this.#deps = deps;
    deps.rpc.handle('pollQueue', ({ poll, actor, waitMs }) =>
      this.#servePoll(poll as Poll, actor as Actor, waitMs as number),
    );
    deps.rpc.handle('answerQueue', ({ queue, answers, actor }) =>
      this.#serveAnswers(queue as string, answers as readonly Answer[], actor as Actor),
    );
    deps.rpc.handleAsLeader('queues', ({ name }) => this.liveHere(name as string | undefined));
    deps.rpc.handleAsLeader('queueWait', ({ gid }) => {
      const wait = liveWaitOf(deps.dispatcher, String(gid), deps.nowMs());
      return wait === undefined ? [] : [wait];
    });
  }

  /** The caller has checked that the actor may use the queue. */
  async poll(poll: Poll, actor: Actor, isGone: () => boolean): Promise<PollOutcome> {
    const { clock } = this.#deps;
    const endMs = clock.monotonicMs() + POLL_WAIT_MS;
    for (let waitMs = POLL_WAIT_MS; waitMs > 0 && !isGone(); waitMs = endMs - clock.monotonicMs()) {
      if (this.#isStopped) return NO_WORK;
      if (this.#deps.isQuarantined()) return QUARANTINED;
      const response = await this.#askLeader({ kind: 'pollQueue', poll, actor, waitMs }, waitMs);
      if (response.kind === 'work' && response.work.length > 0 && isGone())
        void this.#giveBack(poll, response.work, actor);
      if (response.kind !== 'notServing') return response;
      await new Promise<void>((resolve) => clock.after(LEADER_RETRY_MS, resolve));
    }
    return NO_LEADER;
  }

  /** The caller has checked that the actor may use the queue and the gids. */
  async answer(
    queue: string,
    answers: readonly Answer[],
    actor: Actor,
  ): Promise<QueueRejection | undefined> {
    // An answer that reaches no leader is not needed: the next leader delivers the item again.
    const response = await this.#askLeader({ kind: 'answerQueue', queue, answers, actor }, 0);
    return response.kind === 'rejected' ? response : undefined;
  }

  /** Returns the leader's view of the queues, or undefined if no leader responds. */
  async live(name?: string): Promise<readonly LiveQueue[] | undefined> {
    // While the state is outdated, as before an upgrade is finalized, no scheduler runs, so the
    // leader would not respond.
    if (this.#deps.admin.isOutdated) return [];
    return (await this.#deps.rpc.callLeader({ kind: 'queues', name })) as LiveQueue[] | undefined;
  }

  /** Undefined if the transaction does not wait for a worker, or no leader responds. */
  async waitOf(gid: string): Promise<LiveWork | undefined> {
    const waits = await this.#deps.rpc.callLeader({ kind: 'queueWait', gid });
    return waits?.[0] as LiveWork | undefined;
  }

  /** Returns the queues in this node's own dispatcher. A follower has no queues. */
  liveHere(name?: string): readonly LiveQueue[] {
    return liveQueuesOf(this.#deps, this.#deps.nowMs(), name);
  }

  /** Moves the open polls to the new leader, because the old one may never respond. */
  leadershipChanged(): void {
    for (const interrupt of [...this.#interrupts]) interrupt();
  }

  /** Ends the open polls, so that their workers go to another node. */
  stop(): void {
    this.#isStopped = true;
    this.leadershipChanged();
  }

  /**
   * Returns the work of a disconnected worker to the leader, so that the work need not wait for the
   * delivery timeout.
   */
  async #giveBack(poll: Poll, work: readonly WorkItem[], actor: Actor): Promise<void> {
    const answers = work.map(
      ({ id, gid }) => ({ id, gid, outcome: 'busy', detail: '', isUndelivered: true }) as const,
    );
    await this.answer(poll.queue, answers, actor);
  }

  #askLeader(request: Parameters<PeerRpc['call']>[1], waitMs: number): Promise<LeaderResponse> {
    const { raft, rpc } = this.#deps;
    const { leaderId } = raft.leadership();
    if (leaderId === undefined) return Promise.resolve(NOT_SERVING);
    return new Promise((resolve) => {
      const interrupt = (): void => end(NOT_SERVING);
      const end = (response: unknown): void => {
        this.#interrupts.delete(interrupt);
        resolve(leaderResponseOf(response));
      };
      this.#interrupts.add(interrupt);
      void rpc.call(leaderId, request, waitMs + RELAY_MS).then(end);
    });
  }

  #servePoll(poll: Poll, actor: Actor, waitMs: number): Promise<PollOutcome> | LeaderResponse {
    const rejected = this.#rejectionOf(actor);
    if (rejected !== undefined) return rejected;
    const isAuthorized = (): boolean => this.#isAuthorized(actor);
    const poller = { name: actor.name, gidPrefix: actor.gidPrefix, isAuthorized };
    return new Promise((resolve) => {
      const respond = (work: readonly WorkItem[]): void =>
        resolve(work.length > 0 || isAuthorized() ? { kind: 'work', work } : REVOKED);
      if (!this.#deps.dispatcher.poll(poll, poller, waitMs, respond)) resolve(TOO_MANY_WORKERS);
    });
  }

  #serveAnswers(queue: string, answers: readonly Answer[], actor: Actor): LeaderResponse {
    const rejected = this.#rejectionOf(actor);
    if (rejected !== undefined) return rejected;
    for (const answer of answers) this.#deps.dispatcher.answer(queue, answer);
    return NO_WORK;
  }

  /**
   * The leader checks the credentials again, because the node that relayed the request may have
   * missed a revocation.
   */
  #rejectionOf(actor: Actor): LeaderResponse | undefined {
    if (!this.#deps.dispatcher.isLeading) return NOT_SERVING;
    return this.#isAuthorized(actor) ? undefined : REVOKED;
  }

  #isAuthorized(actor: Actor): boolean {
    const { admin, nowMs, aheadOfWallMs } = this.#deps;
    return hasValidCredentials(admin.state, actor, nowMs() - aheadOfWallMs());
  }
}

function leaderResponseOf(response: unknown): LeaderResponse {
  return (response as LeaderResponse | undefined) ?? NOT_SERVING;
}
