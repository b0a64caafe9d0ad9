// RPCs between nodes, for node-local information. They share the forwarding channel, and are
// distinguished by their first byte. They are rare, so the rest is JSON.
//
// Invariant: no RPC is sent to a node of 0.3 or 0.4, whose process would exit at an unknown first
// byte. Later versions refuse an unknown RPC, and keep running.

import { Buffer } from 'node:buffer';
import type { Clock } from '../../base/ports.ts';
import type { NodeId } from '../../raft/index.ts';
import { type ForwardTransport, QUESTION_FORMAT } from './forwarding.ts';
import type { Consensus } from './types.ts';

/** Nodes that support this cluster version serve RPCs. */
const QUESTIONS_VERSION = 2;

/** The other fields may come from a newer version, so the handler validates them. */
type Question = Readonly<Record<string, unknown>> & { readonly kind: string };
/** A handler returns undefined if it does not understand the request. */
type Answerer = (question: Question) => object | undefined | Promise<object | undefined>;

interface QuestionsDeps {
  readonly nodeId: NodeId;
  readonly forward: ForwardTransport;
  readonly clock: Clock;
  readonly raft: Pick<Consensus, 'leadership' | 'readIndex'>;
  readonly leaderTimeoutMs: number;
}

const UNKNOWN = {
  kind: 'refused',
  code: 'CHANGE_REFUSED',
  message: 'the version of the leader does not know this request',
};

export class Questions {
  readonly #deps: QuestionsDeps;
  readonly #answerers = new Map<unknown, Answerer>();

  constructor(deps: QuestionsDeps) {
    this.#deps = deps;
  }

  /** Registers the handler for requests of one kind. */
  answer(kind: string, answerer: Answerer): void {
    this.#answerers.set(kind, answerer);
  }

  /** Serves `callLeader`, only if this node leads and has applied all earlier commits. */
  answerAsLeader(kind: string, list: (question: Question) => readonly unknown[]): void {
    const { raft, leaderTimeoutMs } = this.#deps;
    this.answer(kind, (question) =>
      raft.readIndex(leaderTimeoutMs).then(
        () => (raft.leadership().isLeader ? list(question) : undefined),
        () => undefined,
      ),
    );
  }

  /** Whether a node is connected, and too old to serve RPCs. */
  isOlder(id: NodeId): boolean {
    return (this.#deps.forward.clusterVersionMaxOf(id) ?? QUESTIONS_VERSION) < QUESTIONS_VERSION;
  }

  /** Returns undefined if no response comes in time. */
  async ask(id: NodeId, question: Question, timeoutMs: number): Promise<unknown> {
    const { nodeId, forward, clock } = this.#deps;
    if (id === nodeId) return this.#answerTo(question);
    if ((forward.clusterVersionMaxOf(id) ?? 0) < QUESTIONS_VERSION) return undefined;
    return new Promise((resolve) => {
      const cancel = clock.after(timeoutMs, () => resolve(undefined));
      forward.forward(id, encode(question), (result) => {
        cancel();
        resolve(result.kind === 'reply' ? decode(result.bytes) : undefined);
      });
    });
  }

  /** Returns undefined if no leader responds, or if it does not support the request. */
  async askLeader(question: Question): Promise<readonly unknown[] | undefined> {
    const { raft, leaderTimeoutMs } = this.#deps;
    const { leaderId } = raft.leadership();
    if (leaderId === undefined) return undefined;
    const answer = await this.ask(leaderId, question, leaderTimeoutMs);
    return Array.isArray(answer) ? (answer as unknown[]) : undefined;
  }

  async serve(request: Uint8Array, reply: (bytes: Uint8Array) => void): Promise<void> {
    reply(encode(await this.#answerTo((decode(request) ?? {}) as Question)));
  }

  async #answerTo(question: Question): Promise<object> {
    return (await this.#answerers.get(question.kind)?.(question)) ?? UNKNOWN;
  }
}

function encode(value: object): Uint8Array {
  return Buffer.concat([Buffer.of(QUESTION_FORMAT), Buffer.from(JSON.stringify(value))]);
}

/** Returns undefined if the bytes are malformed. */
function decode(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes).toString('utf8', 1)) ?? undefined;
  } catch {
    return undefined;
  }
}
