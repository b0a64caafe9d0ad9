// How a node asks another one about the members: what is sent, and how long the answer is waited for.
//
// Questions travel like forwarded commands, and are told from those by their first byte. They are rare, so the rest
// is JSON.
//
// Invariant: no question is sent to a node of 0.3 or 0.4, whose process would end at a first byte that it does not know.

import { Buffer } from 'node:buffer';
import type { Clock, NodeId } from '../../raft/index.ts';
import { type ForwardTransport, MEMBERS_QUESTION_FORMAT } from '../operations/index.ts';
import { MEMBERS_VERSION, refused } from './next-step.ts';
import type { SelfReport, Wish, WishOutcome } from './types.ts';

interface StepQuestion {
  readonly kind: 'step';
  readonly wish: Wish;
  /** How long the node that asks will still wait. */
  readonly leftMs: number;
}
type Question = { readonly kind: 'report' } | StepQuestion;

export interface Answerer {
  report(): SelfReport;
  step(wish: Wish, leftMs: number): Promise<WishOutcome>;
}

export interface QuestionsDeps {
  readonly nodeId: NodeId;
  readonly forward: ForwardTransport;
  readonly clock: Clock;
}

export class Questions {
  readonly #deps: QuestionsDeps;
  readonly #own: Answerer;

  constructor(deps: QuestionsDeps, own: Answerer) {
    this.#deps = deps;
    this.#own = own;
  }

  /** Whether a node is connected, and too old to be asked. */
  isOlder(id: NodeId): boolean {
    return (this.#deps.forward.clusterVersionMaxOf(id) ?? MEMBERS_VERSION) < MEMBERS_VERSION;
  }

  async report(id: NodeId, timeoutMs: number): Promise<SelfReport | undefined> {
    return (await this.#ask(id, { kind: 'report' }, timeoutMs)) as SelfReport | undefined;
  }

  async step(
    id: NodeId,
    { wish, leftMs }: Omit<StepQuestion, 'kind'>,
    timeoutMs: number,
  ): Promise<WishOutcome | undefined> {
    const question = { kind: 'step', wish, leftMs } as const;
    return (await this.#ask(id, question, timeoutMs)) as WishOutcome | undefined;
  }

  async serve(request: Uint8Array, reply: (bytes: Uint8Array) => void): Promise<void> {
    const question = decode(request);
    reply(encode(isQuestion(question) ? await this.#answer(question) : UNKNOWN));
  }

  async #answer(question: Question): Promise<SelfReport | WishOutcome> {
    if (question.kind === 'report') return this.#own.report();
    return this.#own.step(question.wish, question.leftMs);
  }

  /** Undefined: no answer came. */
  async #ask(id: NodeId, question: Question, timeoutMs: number): Promise<unknown> {
    const { nodeId, forward, clock } = this.#deps;
    if (id === nodeId) return this.#answer(question);
    if ((forward.clusterVersionMaxOf(id) ?? 0) < MEMBERS_VERSION) return undefined;
    return new Promise((resolve) => {
      const cancel = clock.after(timeoutMs, () => resolve(undefined));
      forward.forward(id, encode(question), (result) => {
        cancel();
        resolve(result.kind === 'reply' ? decode(result.bytes) : undefined);
      });
    });
  }
}

function encode(value: object): Uint8Array {
  return Buffer.concat([Buffer.of(MEMBERS_QUESTION_FORMAT), Buffer.from(JSON.stringify(value))]);
}

/** Undefined: it is not readable. */
function decode(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes).toString('utf8', 1)) ?? undefined;
  } catch {
    return undefined;
  }
}

const UNKNOWN = refused('the version of the leader does not know this request');

const FIELD_TYPES: Readonly<Record<Wish['kind'], Readonly<Record<string, string>>>> = {
  add: { address: 'string', birthId: 'string' },
  promote: { id: 'number' },
  demote: { id: 'number' },
  remove: { id: 'number' },
  move: { id: 'number', address: 'string' },
  lead: { id: 'number' },
  resign: { id: 'number' },
  finalize: { clusterVersion: 'number' },
};

/** A newer node may ask for something that this one does not know. */
function isQuestion(value: unknown): value is Question {
  const { kind, wish, leftMs } = (value ?? {}) as Readonly<Record<string, unknown>>;
  if (kind !== 'step' || typeof leftMs !== 'number') return kind === 'report';
  const fields = (wish ?? {}) as Readonly<Record<string, unknown>>;
  return Object.entries(FIELD_TYPES).some(
    ([known, types]) =>
      fields['kind'] === known &&
      Object.entries(types).every(([name, type]) => typeof fields[name] === type),
  );
}
