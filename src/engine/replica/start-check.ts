// Checks on every start that the data directory is not a stale copy, such as a restored disk
// snapshot. Such a node has lost acknowledged entries and reuses a boot id: it could help elect a
// leader that lacks a commit, and mistake old operation results for new ones.
// server/cluster/directory-home.ts detects copied files.
//
// Invariants
//   SK1. The session opens only after this node has applied everything that was committed before
//        its start, and has found no session of its own with this boot id or a later one there.
//   SK2. Until then it helps elect nobody, itself included, whose log is behind that of a voter
//        that it can reach.
//   SK3. A directory that is known to be a copy helps elect nobody until every other voter has said
//        where its log ends, and whether it is a copy too (copies.ts).
//   SK4. The session opens only after a leader has compared this node's last entry with its own log
//        (log-comparison.ts).

import { asError } from '../../base/errors.ts';
import type { Cancel, Clock, Fatal, Logger } from '../../base/ports.ts';
import {
  type Configuration,
  DivergedLogError,
  type Message,
  type NodeId,
  type RaftNode,
  type Transport,
} from '../../raft/index.ts';
import { sessionBootOf } from '../execution/index.ts';
import type { Questions } from '../operations/index.ts';
import type { Store } from '../store/index.ts';
import { areQuorum, type Copies, type Copy, parseCopies } from './copies.ts';
import { type EntryId, isFromRivalLeader, type LeaderLog, parseEntryId } from './log-comparison.ts';

export interface StartCheckDeps {
  readonly nodeId: NodeId;
  readonly bootId: number;
  /** The directory has the mark of a copy. */
  readonly isCopy: boolean;
  readonly copies: Pick<Copies, 'note' | 'withholdsReads'>;
  readonly log: LeaderLog['log'];
  /** Of the log as it was opened. */
  readonly lastEntry: EntryId | undefined;
  readonly store: Store;
  readonly raft: () => Pick<RaftNode, 'status' | 'readIndex' | 'durableIndex'>;
  readonly questions: Questions;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly fatal: Fatal;
  readonly electionTimeoutMs: number;
  readonly onVerified: () => void;
  /** Marks the directory as a copy, and has the node restarted with a higher boot id. */
  readonly onRolledBack: (context: Readonly<Record<string, unknown>>) => void;
}

interface LogEnd {
  readonly lastLogTerm: number;
  readonly lastLogIndex: number;
}

interface Heard {
  /** Undefined: the peer recovers, or its version does not say. */
  readonly end: LogEnd | undefined;
  readonly atMs: number;
  /** Undefined: its version knows nothing of `copies.ts`. */
  readonly bootId: number | undefined;
  readonly isCopy: boolean;
  /** The copies that it was told of. */
  readonly told: readonly Copy[];
}

type Fields = Readonly<Record<string, unknown>>;

const QUESTION = 'startCheck';
const RETRY_MS = 25;
/** In election timeouts. A peer that has answered and died must not block elections for long. */
const ANSWER_COUNTS_FOR = 1;
/** In election timeouts. Only a peer that no other node reaches could block elections longer. */
const HOLDS_VOTES_FOR = 10;

export class StartCheck {
  readonly #deps: StartCheckDeps;
  readonly #heard = new Map<NodeId, Heard>();
  readonly #asking = new Set<NodeId>();
  #phase: 'checking' | 'verified' | 'stopped' | 'diverged' = 'checking';
  #startedAtMs = 0;
  #isReading = false;
  #isLogCompared = false;
  readonly #lastEntry: EntryId | undefined;
  /** Asked for only once: under load, a slow disk never has the newest commit. */
  #caughtUpTo: number | undefined;
  #cancel: Cancel | undefined;

  constructor(deps: StartCheckDeps) {
    this.#deps = deps;
    this.#lastEntry = parseEntryId(deps.lastEntry);
    deps.questions.answer(QUESTION, (question) => this.#respond(question));
  }

  get isUnverifiedCopy(): boolean {
    return this.#deps.isCopy && this.#phase !== 'verified';
  }

  start(): void {
    const { clock, isCopy, logger } = this.#deps;
    this.#startedAtMs = clock.monotonicMs();
    if (isCopy) {
      logger.warn(
        {},
        'the data directory is a copy, and may be out of date; this node serves when it has caught up, and votes before that only if all other voters answer (docs/deployment.md)',
      );
    }
    this.#look();
  }

  /** Does now what the next poll would do once a leader is known. */
  hasten(): void {
    if (this.#phase === 'checking') void this.#catchUp();
  }

  stop(): void {
    this.#phase = 'stopped';
    this.#cancel?.();
  }

  /** False: the state shows that this node has never opened a session, so its id is still unused. */
  mayHaveRun(id: NodeId): boolean {
    const { raft, store } = this.#deps;
    try {
      return raft().status().recovering || sessionBootOf(store.apply, id) > 0;
    } catch {
      // The store has reported its damage.
      return true;
    }
  }

  /** A peer has seen a later boot of this node. If this process was verified, it was replaced. */
  calledOutdated(): void {
    this.#rolledBack({ reason: 'a peer knows a later start' });
  }

  /** Drops the messages that SK2, SK3 and copies.ts CQ3 forbid. To Raft they are simply lost. */
  guard(transport: Transport): Transport {
    return {
      send: (messages) => transport.send(messages),
      sendSnapshot: (to, source) => transport.sendSnapshot(to, source),
      start: (receiver) =>
        transport.start({
          ...receiver,
          message: (message) => {
            if (message.kind === 'readIndexRequest' && this.#deps.copies.withholdsReads) return;
            if (this.#phase === 'verified' || this.#admits(message)) receiver.message(message);
          },
        }),
    };
  }

  #admits(message: Message): boolean {
    if (message.kind === 'preVote' || message.kind === 'requestVote') {
      return this.#mayElect(message, message.from) && this.#knowsCopies(message);
    }
    if (message.kind === 'preVoteResponse' || message.kind === 'requestVoteResponse') {
      return !message.granted || this.#mayElect(this.#ownEnd(), message.from);
    }
    return this.#phase !== 'diverged';
  }

  /** The copies among the voters, as far as this node has heard them. Empty unless it is one. */
  #copies(): readonly Copy[] {
    const { nodeId, bootId, isCopy } = this.#deps;
    if (!isCopy) return [];
    const others = [...this.#heard].flatMap(([id, heard]) =>
      heard.isCopy && heard.bootId !== undefined ? { nodeId: id, bootId: heard.bootId } : [],
    );
    return [{ nodeId, bootId }, ...others];
  }

  /** copies.ts CQ1. */
  #knowsCopies({ from, fromBoot }: Message): boolean {
    const copies = this.#copies();
    if (!areQuorum(copies, this.#deps.raft().status().configuration)) return true;
    const heard = this.#heard.get(from);
    if (heard?.bootId === undefined) return heard !== undefined;
    const wasTold = (copy: Copy): boolean =>
      heard.told.some(({ nodeId, bootId }) => nodeId === copy.nodeId && bootId === copy.bootId);
    return heard.bootId === fromBoot && copies.every(wasTold);
  }

  #mayElect(candidate: LogEnd, peer: NodeId): boolean {
    const { clock, electionTimeoutMs, isCopy, raft } = this.#deps;
    if (this.#phase !== 'checking') return false;
    const voters = this.#otherVoters(raft().status().configuration);
    if (isCopy) {
      return voters.every((id) => {
        const end = this.#heard.get(id)?.end;
        return end !== undefined && !isBehind(candidate, end);
      });
    }
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#startedAtMs >= HOLDS_VOTES_FOR * electionTimeoutMs) return true;
    if (voters.includes(peer) && !this.#heard.has(peer)) return false;
    return [...this.#heard.values()].every(
      ({ end, atMs }) =>
        end === undefined ||
        nowMs - atMs > ANSWER_COUNTS_FOR * electionTimeoutMs ||
        !isBehind(candidate, end),
    );
  }

  #look(): void {
    if (this.#phase !== 'checking') return;
    const { clock, raft } = this.#deps;
    const { configuration, leaderId } = raft().status();
    this.#deps.copies.note(this.#copies());
    for (const id of this.#otherVoters(configuration)) void this.#ask(id);
    if (leaderId !== undefined) void this.#catchUp();
    this.#cancel = clock.after(RETRY_MS, () => this.#look());
  }

  async #ask(id: NodeId): Promise<void> {
    const { nodeId, bootId, questions, raft, clock, electionTimeoutMs } = this.#deps;
    const ageMs = clock.monotonicMs() - (this.#heard.get(id)?.atMs ?? Number.NEGATIVE_INFINITY);
    const mustCompare = !this.#isLogCompared && id === raft().status().leaderId;
    if (this.#asking.has(id) || (ageMs < electionTimeoutMs / 4 && !mustCompare)) return;
    this.#asking.add(id);
    const told = this.#copies();
    const lastEntry = mustCompare ? this.#lastEntry : undefined;
    const question = { kind: QUESTION, nodeId, copies: told, lastEntry };
    const answer = questions.isOlder(id)
      ? {}
      : await questions.ask(id, question, electionTimeoutMs / 2);
    this.#asking.delete(id);
    if (typeof answer !== 'object' || answer === null) return;
    const response = answer as Fields;
    const { sessionBoot, lastLogTerm, lastLogIndex } = response;
    if (typeof sessionBoot === 'number' && sessionBoot >= bootId) {
      this.#rolledBack({ peer: id, reason: `boot ${sessionBoot} has a session already` });
    }
    const isKnown = typeof lastLogTerm === 'number' && typeof lastLogIndex === 'number';
    const end = isKnown ? { lastLogTerm, lastLogIndex } : undefined;
    this.#heard.set(id, {
      end,
      atMs: clock.monotonicMs(),
      bootId: typeof response['bootId'] === 'number' ? response['bootId'] : undefined,
      isCopy: response['isCopy'] === true,
      told,
    });
    if (this.#phase !== 'checking') return;
    this.#deps.copies.note(this.#copies());
    if (mustCompare) this.#compared(response['comparison']);
  }

  /** SK4. An older leader says nothing about it. */
  #compared(comparison: unknown): void {
    if (comparison === 'diverged') {
      this.stop();
      this.#phase = 'diverged';
      const message = `entry ${this.#lastEntry?.index} comes from another leader of the same term`;
      this.#deps.fatal(new DivergedLogError(message), { component: 'start-check' });
    } else if (comparison !== 'notLeader') {
      this.#isLogCompared = true;
      void this.#catchUp();
    }
  }

  async #catchUp(): Promise<void> {
    const { nodeId, bootId, raft, store, electionTimeoutMs, fatal, onVerified } = this.#deps;
    const { leaderId } = raft().status();
    if (this.#isReading || this.#mustWaitForQuarantine()) return;
    if (leaderId !== undefined && leaderId !== nodeId && !this.#isLogCompared) {
      void this.#ask(leaderId);
      return;
    }
    this.#isReading = true;
    this.#caughtUpTo ??= await raft()
      .readIndex(electionTimeoutMs)
      .catch(() => undefined);
    this.#isReading = false;
    if (this.#mustWaitForQuarantine()) this.#caughtUpTo = undefined;
    const index = this.#caughtUpTo;
    if (index === undefined || raft().durableIndex < index || this.#phase !== 'checking') return;
    try {
      const sessionBoot = sessionBootOf(store.apply, nodeId);
      if (sessionBoot >= bootId) {
        this.#rolledBack({ reason: `boot ${sessionBoot} has a session already` });
        return;
      }
    } catch (error) {
      fatal(asError(error), {
        component: 'start-check',
      });
      return;
    }
    this.#phase = 'verified';
    this.#cancel?.();
    onVerified();
  }

  /** copies.ts CQ3, for the leader itself. */
  #mustWaitForQuarantine(): boolean {
    return this.#deps.copies.withholdsReads;
  }

  #rolledBack(context: Readonly<Record<string, unknown>>): void {
    if (this.#phase !== 'checking') return;
    this.stop();
    const { bootId, logger, onRolledBack } = this.#deps;
    logger.error(
      { bootId, ...context },
      'the data directory was restored from an older copy; this node restarts, and catches up before it serves or votes',
    );
    onRolledBack(context);
  }

  async #respond({ nodeId, copies: listed, lastEntry }: Fields): Promise<object | undefined> {
    if (typeof nodeId !== 'number') return undefined;
    const { bootId, copies, raft, store } = this.#deps;
    copies.note(parseCopies(listed));
    const comparison = await this.#compare(parseEntryId(lastEntry));
    try {
      const sessionBoot = sessionBootOf(store.apply, nodeId);
      const response = { sessionBoot, bootId, isCopy: this.isUnverifiedCopy, comparison };
      return raft().status().recovering ? response : { ...response, ...this.#ownEnd() };
    } catch {
      // The store has reported its damage.
      return undefined;
    }
  }

  async #compare(theirs: EntryId | undefined): Promise<'consistent' | 'diverged' | 'notLeader'> {
    const { log, raft } = this.#deps;
    if (raft().status().role !== 'leader') return 'notLeader';
    if (theirs === undefined) return 'consistent';
    return (await isFromRivalLeader(theirs, { log, raft: raft() })) ? 'diverged' : 'consistent';
  }

  #ownEnd(): LogEnd {
    const { lastTerm, lastIndex } = this.#deps.raft().status();
    return { lastLogTerm: lastTerm, lastLogIndex: lastIndex };
  }

  #otherVoters({ voters, outgoing }: Configuration): readonly NodeId[] {
    return [...new Set([...voters, ...outgoing])].filter((id) => id !== this.#deps.nodeId);
  }
}

/** The order in which Raft compares logs (paper §5.4.1). */
function isBehind(one: LogEnd, other: LogEnd): boolean {
  if (one.lastLogTerm !== other.lastLogTerm) return one.lastLogTerm < other.lastLogTerm;
  return one.lastLogIndex < other.lastLogIndex;
}
