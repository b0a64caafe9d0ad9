// A leader with queues, and workers that poll its dispatcher.

import type { Poll, Poller, WorkItem } from '../../../../src/engine/queues/index.ts';
import type { Checkpoint, WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { CLUSTER_VERSION_MAX } from '../../../../src/raft/index.ts';
import { NODE_DEFAULTS, SchedulerNode, saga } from '../../../support/scheduler-node.ts';
import { bareInput } from '../machine/fixtures.ts';

const SUSPEND: WorkflowEvent = { type: 'suspend', retries: [] };

export class QueueLeader extends SchedulerNode {
  #count = 0;

  constructor(options: ConstructorParameters<typeof SchedulerNode>[0] = {}) {
    super(options);
    this.configuration.version = CLUSTER_VERSION_MAX;
    this.lead();
  }

  /** Starts a workflow whose callback is due at once. */
  start(gid: string, name = 'order', queue = 'shop', input = ''): void {
    const customData = JSON.stringify({ name, data: Buffer.from(input).toString('base64') });
    const queryPrepared = `queue:${queue}`;
    const transaction = bareInput(gid, { type: 'workflow', queryPrepared, customData });
    const first = { run: 'first', events: [SUSPEND], defaults: NODE_DEFAULTS };
    this.applyNow(this.request({ kind: 'startWorkflow', transaction, ...first }));
  }

  prepare(gid: string, barrier: string): void {
    const queryPrepared = `queue:shop?barrier=${barrier}`;
    const transaction = saga(gid, 1, { type: 'msg', queryPrepared });
    this.applyNow(this.request({ kind: 'prepare', transaction, defaults: NODE_DEFAULTS }));
  }

  /** Takes the workflow's lease and, with `completes`, ends the workflow. */
  run(gid: string, completes = true): void {
    this.#count += 1;
    const run = `run-${this.#count}`;
    const checkpoints: WorkflowEvent[][] = completes
      ? [[], [{ type: 'complete', result: '' }]]
      : [[]];
    for (const [seq, events] of checkpoints.entries()) this.checkpoint(gid, { run, seq, events });
  }

  checkpoint(gid: string, checkpoint: Pick<Checkpoint, 'run' | 'seq' | 'events'>): void {
    const change = { checkpoint: { ...checkpoint, known: 100 } };
    this.applyNow(this.request({ kind: 'changeWorkflow', gid, change, rowsMax: 100 }));
  }

  /** The result holds the response's items once the dispatcher has responded. */
  poll(more: Partial<Poll> = {}, poller: Poller = { name: 'app' }): { work?: readonly WorkItem[] } {
    this.#count += 1;
    const poll: Poll = {
      queue: 'shop',
      worker: 'a',
      label: '',
      seq: this.#count,
      workflows: ['order'],
      barriers: [],
      room: 100,
      isLeaving: false,
      ...more,
    };
    const response: { work?: readonly WorkItem[] } = {};
    const isTaken = this.scheduler.dispatcher.poll(poll, poller, 3_000, (work) => {
      if (response.work !== undefined) throw new Error('a poll got two responses');
      response.work = work;
    });
    if (!isTaken) throw new Error('too many workers');
    return response;
  }

  /** The gids that one poll gets within 20 ms. */
  async take(more: Partial<Poll> = {}, poller?: Poller): Promise<readonly string[]> {
    const response = this.poll(more, poller);
    await this.clock.advance(20);
    return response.work?.map(({ gid }) => gid) ?? [];
  }

  statusOf(gid: string): string | undefined {
    return this.committedNow(gid)?.state.status;
  }
}
