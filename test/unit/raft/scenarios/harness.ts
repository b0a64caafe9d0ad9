// A cluster of consensus cores held by hand: every delivery, every fsync and every tick happens when
// a scenario says so, so that a scenario reads like the figure of the paper that it stands for.
//
// Owns: the undelivered messages, each node's disk and unfinished writes, and the time. By default
// writes and applies complete at once; `manualDisk` makes a node's writes wait for `persist()`.
// Node n's random number is fixed (0 for node 1, rising), so node 1 times out first.

import type { Configuration, Entry, Message, RaftConfig } from '../../../../src/raft/core/index.ts';
import { RaftDisk } from '../../../simulation/raft-disk.ts';
import { EMPTY_MACHINE } from '../../../simulation/raft-machine.ts';
import { EPOCH, ScenarioNode, text } from './scenario-node.ts';
import { ET, HEARTBEAT } from './timeouts.ts';

export const CONFIG: RaftConfig = {
  electionTimeoutMs: ET,
  heartbeatIntervalMs: HEARTBEAT,
  electionRetryMsMin: 50,
  electionRetryMsMax: 250,
  refusedDelayMsMax: 50,
  spareDelayMsMax: 0,
  appendBytesMax: 1_000_000,
  inflightAppendsMax: 2,
  pacedAppendsMax: 64,
  inflightBytesMax: 8_000_000,
  uncommittedBytesMax: 64_000_000,
  windowBytesMax: 32_000_000,
  pendingReadsMax: 1_000,
};

export interface ScenarioOptions {
  readonly nodes: number;
  readonly learners?: number;
  readonly version?: number;
  /** Further nodes that run, and that no configuration names yet. */
  readonly newcomers?: number;
  readonly config?: Partial<RaftConfig>;
  /** Terms of the entries each node starts with; node 1 first. */
  readonly logs?: readonly (readonly number[])[];
  /** Terms of the nodes at the start; by default that of the last entry. */
  readonly terms?: readonly number[];
  readonly random?: (nodeId: number) => () => number;
}

export type MessageKind = Message['kind'];
export type MessageFilter = Partial<Pick<Message, 'kind' | 'from' | 'to'>>;
export type MessageOf<K extends MessageKind> = Extract<Message, { kind: K }>;

/** Entries with these terms, one after the other from index 1; same terms, same entries. */
export function entriesOf(terms: readonly number[]): Entry[] {
  return terms.map((term, i) => entry(i + 1, term));
}

export function entry(index: number, term: number, command = `${index}@${term}`): Entry {
  return { kind: 'commands', index, term, timeMs: EPOCH, commands: [text.encode(command)] };
}

export class ScenarioCluster {
  readonly config: RaftConfig;
  readonly nodes: ScenarioNode[] = [];
  /** Monotonic milliseconds, the same on every node. */
  nowMs = 10_000;
  /** Sent and neither delivered nor dropped, oldest first. */
  pending: Message[] = [];
  /** Everything ever sent, for assertions. */
  readonly sent: Message[] = [];
  readonly #cuts = new Set<string>();
  readonly configuration: Configuration;

  constructor(options: ScenarioOptions) {
    this.config = { ...CONFIG, ...options.config };
    const count = options.nodes + (options.learners ?? 0);
    const ids = Array.from({ length: count }, (_, i) => i + 1);
    this.configuration = {
      voters: ids.slice(0, options.nodes),
      outgoing: [],
      ...(options.version === undefined ? {} : { version: options.version }),
      learners: ids.slice(options.nodes),
      learnersNext: [],
      members: ids.map((nodeId) => ({ nodeId, birthId: `birth${nodeId}` })),
    };
    const random = options.random ?? ((id: number) => () => ((id - 1) * 0.2) % 1);
    for (let id = 1; id <= count + (options.newcomers ?? 0); id++) {
      const disk = new RaftDisk(this.configuration, EMPTY_MACHINE);
      const terms = options.logs?.[id - 1] ?? [];
      disk.entries = entriesOf(terms);
      disk.hardState = { term: options.terms?.[id - 1] ?? terms.at(-1) ?? 0, vote: undefined };
      this.nodes.push(new ScenarioNode(this, id, disk, random(id)));
    }
  }

  node(id: number): ScenarioNode {
    const node = this.nodes[id - 1];
    if (node === undefined) {
      throw new Error(`no node ${id}`);
    }
    return node;
  }

  get leader(): ScenarioNode | undefined {
    return this.nodes
      .filter((node) => node.alive && node.role === 'leader')
      .sort((a, b) => b.term - a.term)[0];
  }

  post(messages: readonly Message[]): void {
    this.sent.push(...messages);
    this.pending.push(...messages);
  }

  // -------------------------------------------------------------------------------- messages

  /** Delivers what matches now, once each; replies stay pending. Returns how many. */
  deliver(filter: MessageFilter = {}): number {
    const due = this.take(filter);
    for (const message of due) {
      this.#hand(message);
    }
    return due.length;
  }

  /** Delivers what matches, and the answers that match, until nothing is left. */
  settle(filter: MessageFilter = {}): void {
    for (let round = 0; this.deliver(filter) > 0; round++) {
      if (round > 10_000) {
        throw new Error('the cluster does not settle');
      }
    }
  }

  /** Removes what matches and returns it, undelivered. */
  take<K extends MessageKind = MessageKind>(
    filter: MessageFilter & { readonly kind?: K } = {},
  ): MessageOf<K>[] {
    const taken = this.pending.filter((message) => matches(message, filter));
    this.pending = this.pending.filter((message) => !matches(message, filter));
    return taken as MessageOf<K>[];
  }

  drop(filter: MessageFilter = {}): number {
    return this.take(filter).length;
  }

  sentOf<K extends MessageKind>(kind: K, filter: MessageFilter = {}): MessageOf<K>[] {
    return this.sent.filter((m) => m.kind === kind && matches(m, filter)) as MessageOf<K>[];
  }

  cut(from: number, to: number): void {
    this.#cuts.add(`${from}>${to}`);
  }

  isolate(id: number): void {
    for (const node of this.nodes) {
      if (node.id !== id) {
        this.cut(id, node.id);
        this.cut(node.id, id);
      }
    }
  }

  heal(): void {
    this.#cuts.clear();
  }

  // ------------------------------------------------------------------------------------ time

  /** Time passes on every node; messages are delivered at once unless `deliver` is false. */
  advance(ms: number, deliver = true): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      if (deliver) {
        this.settle();
      }
      const deadlines = this.nodes.filter((n) => n.alive).map((n) => n.core.nextDeadlineMs());
      const next = Math.max(this.nowMs, Math.min(...deadlines));
      if (next > untilMs) {
        this.nowMs = untilMs;
        return;
      }
      this.nowMs = next;
      for (const node of this.nodes) {
        if (node.alive && node.core.nextDeadlineMs() <= next) {
          node.step({ kind: 'timeout' });
        }
      }
    }
  }

  /** Time passes, but only `id` has its timers run: everyone else is slow to notice. */
  advanceOnly(id: number, ms: number): void {
    const node = this.node(id);
    const untilMs = this.nowMs + ms;
    for (;;) {
      const next = Math.max(this.nowMs, node.core.nextDeadlineMs());
      if (next > untilMs) {
        this.nowMs = untilMs;
        return;
      }
      this.nowMs = next;
      node.step({ kind: 'timeout' });
    }
  }

  /** Makes `id` the leader: the others have heard nobody, and everything is delivered. */
  elect(id: number): ScenarioNode {
    const node = this.node(id);
    for (let attempt = 0; attempt < 20 && node.role !== 'leader'; attempt++) {
      this.nowMs += ET * 1.3;
      node.step({ kind: 'timeout' });
      this.settle();
    }
    if (node.role !== 'leader') {
      throw new Error(`n${id} was not elected: ${JSON.stringify(node.status)}`);
    }
    return node;
  }

  /** Time in steps of a heartbeat with everything delivered, until `done`. */
  advanceUntil(done: () => boolean, limitMs = 20 * ET): void {
    const untilMs = this.nowMs + limitMs;
    while (!done()) {
      if (this.nowMs > untilMs) {
        throw new Error(`nothing came of ${limitMs} ms`);
      }
      this.advance(25);
    }
  }

  #hand(message: Message): void {
    const target = this.node(message.to);
    if (target.alive && !this.#cuts.has(`${message.from}>${message.to}`)) {
      target.receive(message);
    }
  }
}

function matches(message: Message, filter: MessageFilter): boolean {
  return (
    (filter.kind === undefined || message.kind === filter.kind) &&
    (filter.from === undefined || message.from === filter.from) &&
    (filter.to === undefined || message.to === filter.to)
  );
}
