// A worker on the leader's manual clock. Each of its workflows has one step.

import { leaseHolder } from '../../../../src/engine/patterns/index.ts';
import type { WorkItem } from '../../../../src/engine/queues/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import type { QueueLeader } from './leader.ts';

const RUNS_MAX = 1_000;
const HEARTBEAT_MS = 2_500;
const REQUEST_MS = 2;

export const STEP: WorkflowEvent = { type: 'step', name: 'work', url: '', fingerprint: 'code:1' };
export const REJECTION: WorkflowEvent = {
  type: 'error',
  detail: 'nondeterminism in workflow',
  error: { kind: 'nondeterminism', delivery: 'indirect' },
};
const END: readonly WorkflowEvent[] = [
  { type: 'result', name: 'work', status: 'succeed', data: '' },
  { type: 'complete', result: '' },
];

export interface Program {
  readonly workflows: readonly string[];
  /** Calls `done` at the step's end. Without it, the worker rejects every workflow. */
  readonly step?: (item: WorkItem, done: () => void, worker: ModelWorker) => void;
}

export class ModelWorker {
  /** The gids that it has got, in order. */
  readonly taken: string[] = [];
  readonly running = new Set<string>();
  readonly #node: QueueLeader;
  readonly #id: string;
  readonly #program: Program;
  #seq = 0;
  #isAlive = true;

  constructor(node: QueueLeader, id: string, program: Program) {
    this.#node = node;
    this.#id = id;
    this.#program = program;
    this.#poll();
  }

  crash(): void {
    this.#isAlive = false;
  }

  #after(delayMs: number, action: () => void): void {
    this.#node.clock.after(delayMs, () => {
      if (this.#isAlive) action();
    });
  }

  #poll(): void {
    this.#seq += 1;
    const room = RUNS_MAX - this.running.size;
    const { workflows } = this.#program;
    const poll = { queue: 'shop', worker: this.#id, label: '', seq: this.#seq, workflows, room };
    const respond = (work: readonly WorkItem[]): void =>
      this.#after(room > 0 ? REQUEST_MS : 100, () => {
        for (const item of work) this.#run(item);
        this.#poll();
      });
    const whole = { ...poll, barriers: [], isLeaving: false };
    this.#node.scheduler.dispatcher.poll(whole, { name: 'app' }, 3_000, respond);
  }

  #run(item: WorkItem): void {
    const [node, { gid }, { step }] = [this.#node, item, this.#program];
    const run = `${this.#id}-${item.id}`;
    let seq = 0;
    const send = (...events: readonly WorkflowEvent[]): void =>
      node.checkpoint(gid, { run, seq: seq++, events });
    send();
    const workflow = node.committedNow(gid);
    if (workflow === undefined || leaseHolder(workflow) !== run) return;
    this.taken.push(gid);
    if (step === undefined) {
      this.#after(REQUEST_MS, () => send(REJECTION));
      return;
    }
    this.running.add(gid);
    const heartbeat = (): void =>
      this.#after(HEARTBEAT_MS, () => {
        if (!this.running.has(gid)) return;
        send();
        heartbeat();
      });
    heartbeat();
    if (!workflow.definition.branches.some(({ op }) => op === 'action')) send(STEP);
    const done = (): void =>
      this.#after(REQUEST_MS, () => {
        this.running.delete(gid);
        send(...END);
      });
    step(item, done, this);
  }
}
