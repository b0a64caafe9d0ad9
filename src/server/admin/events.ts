// The admin API's stream of server-sent events. It is read from the Raft log, so it can begin at
// any index that the log still has, on any node.
//
// Invariants
//   EV1. A client that has the event with the id N has received all changes up to the index N, or
//        a resync event, which tells it to reread the state.
//   EV2. Only entries that this node has applied are sent. So a read that follows an event finds
//        the change.
//   EV3. Nothing is queued for a client. It has a position in the log, from which it continues when
//        it has consumed its last event.
//   EV4. While nobody listens, there is no timer, and nothing is read.

import { setTimeout as delay } from 'node:timers/promises';
import type { ResponseOf } from '../../contract/index.ts';
import { changesOf, type LocalReplica } from '../../engine/replica/index.ts';
import { shownValue } from '../dtm/index.ts';
import { jsonTextWithEscapedKeywords } from '../http/json-text.ts';
import { requestSlice } from '../http/pacing.ts';
import { ApiError, type Call, type Handlers } from './call.ts';

const CLIENTS_MAX = 200;
/** Keeps one authenticated user from taking all of `CLIENTS_MAX`. It does not apply to admins. */
const CLIENTS_PER_ACTOR_MAX = 50;
const ROUND_MS = 250;
const HEARTBEAT_MS = 10_000;
/** Limits on the log entries that one event covers. */
const ENTRIES_MAX = 500;
const ENTRY_BYTES_MAX = 512 * 1024;
/** A client that lags further gets a resync event, because rereading the state is faster. */
const LAG_ENTRIES_MAX = 100_000;

/** A server-sent event. Its text is empty if nothing of interest has happened up to the index. */
interface EncodedEvent {
  readonly index: number;
  readonly text: string;
}

export function eventHandlers() {
  const rounds = new Rounds();
  const clients = new Set<Call>();
  return {
    'GET /v1/events': (input, call) => {
      const after = lastEventId(call) ?? input.after ?? call.replica.store.appliedIndex;
      if (call.deps.health.draining) throw new ApiError('DRAINING', 'the node is stopping');
      if (clients.size >= CLIENTS_MAX) {
        throw new ApiError('OVERLOADED', `a node sends events to at most ${CLIENTS_MAX} clients`);
      }
      const actorStreams = [...clients].filter(({ actor }) => actor.name === call.actor.name);
      if (actorStreams.length >= CLIENTS_PER_ACTOR_MAX && !call.may('cluster:admin')) {
        throw new ApiError(
          'OVERLOADED',
          `a node sends at most ${CLIENTS_PER_ACTOR_MAX} streams of events to one actor`,
        );
      }
      clients.add(call);
      return {
        // Otherwise nginx holds events back.
        headers: { 'x-accel-buffering': 'no' },
        pieces: events(rounds, call, after),
        close: () => {
          clients.delete(call);
        },
      };
    },
  } satisfies Partial<Handlers>;
}

function lastEventId({ request }: Call): number | undefined {
  const id = String(request.head.headers['last-event-id'] ?? '');
  if (id === '') return undefined;
  if (/^\d{1,15}$/.test(id)) return Number(id);
  throw new ApiError(
    'BAD_REQUEST',
    `the header Last-Event-ID must be the id of an event, got ${shownValue(id)}`,
  );
}

async function* events(rounds: Rounds, call: Call, after: number): AsyncGenerator<string, void> {
  const { replica, request } = call;
  const { health } = call.deps;
  const isActive = (): boolean => !health.draining && !request.isGone() && call.isStillAllowed();
  let index = after;
  let sentCluster = '';
  let lastHeartbeatMs = performance.now();
  while (isActive()) {
    const { leaderId = null, term } = replica.raft.leadership();
    const { voters, learners } = replica.store.apply.configuration;
    const cluster = { leaderId, term, voters, learners };
    if (JSON.stringify(cluster) !== sentCluster)
      yield encodeEvent({ kind: 'cluster', index, ...cluster }).text;
    sentCluster = JSON.stringify(cluster);
    const round = await rounds.next(replica, health.drainSignal);
    while (isActive()) {
      const encoded = await round.after(index);
      if (encoded === undefined) break;
      index = encoded.index;
      if (encoded.text !== '') yield encoded.text;
    }
    if (performance.now() - lastHeartbeatMs < HEARTBEAT_MS) continue;
    lastHeartbeatMs = performance.now();
    yield encodeEvent({ kind: 'heartbeat', index }).text;
  }
}

function encodeEvent(event: ResponseOf<'GET /v1/events'>): EncodedEvent {
  const { index, kind } = event;
  return {
    index,
    text: `id: ${index}\nevent: ${kind}\ndata: ${jsonTextWithEscapedKeywords(event)}\n\n`,
  };
}

class Rounds {
  #next: Promise<Round> | undefined;

  /** Concurrent callers share one round. The signal cuts the wait short. */
  next(replica: LocalReplica, signal: AbortSignal): Promise<Round> {
    const begin = (): Round => {
      this.#next = undefined;
      return new Round(replica);
    };
    this.#next ??= delay(ROUND_MS, undefined, { signal }).then(begin, begin);
    return this.#next;
  }
}

/**
 * One polling round. It brings its clients to the same index, so that they share reads in the next
 * round.
 */
class Round {
  readonly #replica: LocalReplica;
  readonly #endIndex: number;
  readonly #reading = new Map<number, Promise<EncodedEvent>>();
  readonly #timeSlice = requestSlice();
  #lastRead: Promise<unknown> = Promise.resolve();

  constructor(replica: LocalReplica) {
    this.#replica = replica;
    // Stops at the durable index: beyond it, the log files may still have truncated entries.
    this.#endIndex = Math.min(replica.store.appliedIndex, replica.raft.durableIndex);
  }

  /** Returns undefined if this round has no more events. */
  async after(index: number): Promise<EncodedEvent | undefined> {
    if (index >= this.#endIndex) return (await this.#isForeign(index)) ? this.#resync() : undefined;
    let reading = this.#reading.get(index);
    if (reading === undefined) {
      // One read at a time, however many clients catch up from different indexes.
      reading = this.#lastRead
        .then(() => this.#read(index))
        .finally(() => this.#reading.delete(index));
      this.#reading.set(index, reading);
      this.#lastRead = reading;
    }
    return reading;
  }

  /**
   * Whether the index is from another cluster's log, because this cluster never committed it. Being
   * ahead of this node is not enough: the client may come from a node that has applied more.
   */
  async #isForeign(index: number): Promise<boolean> {
    const { store, coordinator } = this.#replica;
    if (index <= store.appliedIndex) return false;
    const read = await coordinator.readNewest(async () => index > store.appliedIndex);
    return read.kind === 'value' && read.value;
  }

  async #read(after: number): Promise<EncodedEvent> {
    const { log, store } = this.#replica;
    if (store.appliedIndex - after > LAG_ENTRIES_MAX) return this.#resync();
    const to = Math.min(this.#endIndex, after + ENTRIES_MAX);
    const entries = await log.read(after + 1, to + 1, ENTRY_BYTES_MAX);
    const last = entries.at(-1);
    if (last === undefined) return this.#resync();
    await this.#timeSlice.yieldIfOver();
    const { index, timeMs } = last;
    const { transactions, collections } = changesOf(entries);
    if (transactions.length + collections.length === 0) return { index, text: '' };
    return encodeEvent({ kind: 'change', index, timeMs, transactions, collections });
  }

  #resync(): EncodedEvent {
    return encodeEvent({ kind: 'resync', index: this.#replica.store.appliedIndex });
  }
}
