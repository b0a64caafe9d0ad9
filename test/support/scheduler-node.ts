// A leader without a cluster: the real machine, patterns and scheduler on a manual clock, a sorted
// map as state, a log that commits after a fixed time, and participants that answer as scripted.

import { createRequire } from 'node:module';
import type sortedBtree from 'sorted-btree';
import type { TargetChange } from '../../src/engine/admin/index.ts';
import {
  AlertManager,
  type AlertSender,
  type AlertsConfig,
} from '../../src/engine/alerts/index.ts';
import type { AppliedEntry, Command, OperationRequest } from '../../src/engine/commands/index.ts';
import { Machine, type MachineFeature } from '../../src/engine/machine/index.ts';
import { Admin } from '../../src/engine/operations/index.ts';
import { createPatterns, type Patterns } from '../../src/engine/patterns/index.ts';
import { engineTasks } from '../../src/engine/replica/engine-tasks.ts';
import { LeaderTasks } from '../../src/engine/replica/leader-tasks.ts';
import {
  DEFAULT_SCHEDULER_CONFIG,
  Retention,
  Scheduler,
  type SchedulerConfig,
  StateTransactionSource,
  type TransactionSource,
} from '../../src/engine/scheduler/index.ts';
import type { SchedulerDeps } from '../../src/engine/scheduler/ports.ts';
import {
  decodeTransaction,
  definitionKey,
  type MutableState,
  type StateReader,
  stateKey,
} from '../../src/engine/state/index.ts';
import {
  type BranchCall,
  type CallOutcome,
  type MayWrite,
  type ParticipantCaller,
  Targets,
} from '../../src/engine/targets/index.ts';
import type {
  Transaction,
  TransactionDefaults,
  TransactionInput,
} from '../../src/engine/transaction/index.ts';
import type { ClockSkew } from '../../src/raft/index.ts';
import { CLUSTER_VERSION_MAX } from '../../src/raft/index.ts';
import { moveIndexKeys } from './index-keys.ts';
import { SILENT } from './raft-memory.ts';
import { ManualClock, seededRandom } from './scheduler-clock.ts';

// A CommonJS module whose types describe another shape of export than Node gives.
const { default: BTree } = createRequire(import.meta.url)('sorted-btree') as typeof sortedBtree;

export interface AnswerPlan {
  readonly kind: 'success' | 'failure' | 'ongoing' | 'unknown' | 'hang';
  readonly detail?: string;
  readonly afterMs?: number;
  /** Time in the target's queue, before the request is written. */
  readonly queueMs?: number;
}
type NotSent = Extract<CallOutcome, { kind: 'notSent' }>;
/** No connection comes about. */
interface Unreachable {
  readonly kind: 'unreachable';
  readonly queueMs?: number;
  readonly delivery?: 'indirect';
  readonly errorKind?: string;
}
export type Plan = AnswerPlan | NotSent | Unreachable;

export interface SeenCall {
  readonly atMs: number;
  readonly call: BranchCall;
}

/** Participants: `answer` says what each call comes to. */
export class ScriptedCaller implements ParticipantCaller {
  readonly written: SeenCall[] = [];
  askedCount = 0;
  inflightCount = 0;
  answer: (call: BranchCall) => Plan = () => ({ kind: 'success' });
  /** Told of each request as it is written. */
  onWrite: (call: BranchCall) => void = () => undefined;
  readonly #clock: ManualClock;

  constructor(clock: ManualClock) {
    this.#clock = clock;
  }

  call(call: BranchCall, mayWrite: MayWrite, done: (outcome: CallOutcome) => void): void {
    this.askedCount += 1;
    const plan = this.answer(call);
    if (plan.kind === 'notSent') {
      this.#clock.after(0, () => done(plan));
      return;
    }
    this.#clock.after(plan.queueMs ?? 0, () => {
      if (!mayWrite(plan.kind !== 'unreachable')) {
        done({ kind: 'notSent', reason: 'lease' });
        return;
      }
      if (plan.kind === 'unreachable') {
        const { errorKind = 'connection_refused', delivery = 'unsent' } = plan;
        const error = { kind: errorKind, delivery } as const;
        done({
          kind: 'unknown',
          detail: 'got no answer: connection refused',
          error,
          durationMs: 0,
        });
        return;
      }
      this.written.push({ atMs: this.#clock.nowMs, call });
      this.onWrite(call);
      this.inflightCount += 1;
      const { kind } = plan;
      const hangs = kind === 'hang';
      const durationMs = hangs ? call.timeoutMs : (plan.afterMs ?? 1);
      this.#clock.after(durationMs, () => {
        this.inflightCount -= 1;
        const detail = plan.detail ?? (hangs ? 'timeout' : '');
        done({ kind: hangs ? 'unknown' : kind, detail, durationMs });
      });
    });
  }

  targets(): readonly [] {
    return [];
  }

  async close(): Promise<void> {
    await Promise.resolve();
  }

  /** `op branchId` of each request that was written, in order. */
  get sequence(): readonly string[] {
    return this.written.map(({ call }) => `${call.op} ${call.branchId}`);
  }
}

class SortedState implements MutableState, StateReader {
  readonly tree = new BTree<string, Uint8Array>();
  readCount = 0;

  get(key: string): Uint8Array & Promise<Uint8Array | undefined> {
    return this.tree.get(key) as Uint8Array & Promise<Uint8Array | undefined>;
  }

  put(key: string, value: Uint8Array): void {
    this.tree.set(key, value);
  }

  delete(key: string): void {
    this.tree.delete(key);
  }

  reindex(name: string, before: readonly string[], after: readonly string[]): void {
    moveIndexKeys(this, name, before, after);
  }

  async range(range: { readonly gte: string; readonly lt: string; readonly limit: number }) {
    const pairs: (readonly [string, Uint8Array])[] = [];
    for (const [key, value] of this.tree.entries(range.gte)) {
      if (key >= range.lt || pairs.length >= range.limit) {
        break;
      }
      pairs.push([key, value]);
    }
    return pairs;
  }
}

export const NODE_DEFAULTS: TransactionDefaults = {
  timeoutToFailMs: 35_000,
  retryIntervalMs: 10_000,
  requestTimeoutMs: 3000,
  retentionMs: 86_400_000,
  preparedExpiryMs: 7 * 86_400_000,
  strictResubmit: false,
};

const ALERTS_CONFIG: AlertsConfig = {
  retryLimit: 3,
  intervalMsMax: DEFAULT_SCHEDULER_CONFIG.retryIntervalMsMax,
  updateIntervalMs: 300_000,
  quietMs: 60_000,
  inflightMax: 2,
  attemptsMax: 3,
  retryDelayMs: 1_000,
};

export interface NodeOptions {
  readonly features?: readonly MachineFeature[];
  readonly config?: Partial<SchedulerConfig>;
  readonly source?: TransactionSource;
  /** What the scheduler asks; apply has its own. */
  readonly patterns?: Patterns;
  readonly commitMs?: number;
  /** Who is alerted, if anybody. */
  readonly alerts?: AlertSender;
  readonly alertsConfig?: Partial<AlertsConfig>;
}

export class SchedulerNode {
  readonly clock = new ManualClock(1_800_000_000_000);
  readonly caller = new ScriptedCaller(this.clock);
  readonly state = new SortedState();
  readonly scheduler: Scheduler;
  readonly targets: Targets;
  readonly alerts: AlertManager | undefined;
  readonly configuration = { version: CLUSTER_VERSION_MAX };
  readonly admin = this.#admin();
  /** Every command that was committed, in order, with the time of its apply. */
  readonly committed: { readonly command: Command; readonly atMs: number }[] = [];
  /** Transactions that could not be driven, by what was thrown. */
  readonly failures: { readonly gid: string; readonly message: string }[] = [];
  readonly forwarded: { readonly gid: string; readonly outcome: string }[] = [];
  /** Whether forwarded results reach the next leader. */
  deliverForwarded = false;
  loadCount = 0;
  lease = true;
  clockSkew: ClockSkew | undefined;
  /** Proposals are refused, as by a leader that is handing over. */
  refusing = false;
  term = 1;
  #index = 1;
  #seq = 0;
  readonly #commitMs: number;
  readonly #machine: Machine;
  readonly #tasks: LeaderTasks;

  constructor(options: NodeOptions = {}) {
    this.#commitMs = options.commitMs ?? 2;
    this.#machine = new Machine({ features: options.features ?? [] });
    const reader: StateReader = {
      get: async (key) => {
        this.loadCount += 1;
        return this.state.tree.get(key);
      },
      range: (range) => this.state.range(range),
    };
    const { clock, admin } = this;
    const rpc = { handleAsLeader: () => undefined, callLeader: async () => undefined };
    const shared = { clock, nowMs: () => clock.nowMs, admin, rpc };
    this.targets = new Targets({ caller: {}, ...shared, throttle: () => this.scheduler.throttle });
    const { alerts: sender, alertsConfig } = options;
    const manager = {
      ...shared,
      sender,
      logger: { debug: () => undefined, warn: () => undefined },
      scheduler: () => this.scheduler,
    };
    this.alerts =
      (sender ?? alertsConfig) && new AlertManager(manager, { ...ALERTS_CONFIG, ...alertsConfig });
    const ports: SchedulerDeps = {
      clock: this.clock,
      random: seededRandom(7),
      source: options.source ?? new StateTransactionSource(() => reader),
      proposer: {
        propose: (command, done) => {
          if (this.refusing) {
            this.clock.after(0, () => done({ kind: 'rejected' }));
            return;
          }
          const index = this.append(command);
          this.clock.after(0, () => done({ kind: 'appended', index }));
        },
      },
      caller: this.caller,
      patterns: options.patterns ?? createPatterns(),
      lease: () => this.lease,
      logTimeNowMs: () => this.clock.nowMs,
      clockSkew: () => this.clockSkew,
      forwardResult: (gid, result) => {
        this.forwarded.push({ gid, outcome: result.outcome });
        if (this.deliverForwarded) {
          this.clock.after(5, () => this.scheduler.acceptResult(gid, result));
        }
      },
      targets: this.targets,
      alerts: this.alerts,
      drivingFailed: ({ definition }, { message }) =>
        this.failures.push({ gid: definition.gid, message }),
      fatal: (error) => {
        throw error;
      },
    };
    const config = { ...DEFAULT_SCHEDULER_CONFIG, ...options.config };
    this.scheduler = new Scheduler(ports, config);
    const expiry = { expiryHorizonMs: async () => clock.nowMs, hasArchive: () => false };
    const retention = [{ start: () => new Retention({ ...ports, ...expiry }, config) }];
    const { scheduler, targets, alerts } = this;
    this.#tasks = new LeaderTasks(engineTasks({ scheduler, retention, targets, alerts }), {
      ...shared,
      reader: () => reader,
      loggerOf: () => SILENT,
      isQuarantined: () => false,
      fatal: ports.fatal,
    });
    this.applyNow({ kind: 'openSession', nodeId: 1, bootId: 1 });
  }

  /** The real ones, on this log and this state. */
  #admin(): Admin {
    const apply = {
      get: (key: string) => this.state.tree.get(key),
      configuration: this.configuration,
    };
    const repair = (request: OperationRequest) =>
      new Promise((resolve) => {
        this.append(this.request(request), ({ operations }) =>
          resolve({ kind: 'applied', result: operations[0]?.result }),
        );
      });
    return new Admin({ store: { apply }, coordinator: () => ({ repair }) } as never);
  }

  lead(): void {
    this.#tasks.lead(this.term);
  }

  stopLeading(): void {
    this.#tasks.stopLeading();
  }

  /** Another leader's term begins and ends; then this node leads again. */
  leadAgain(): void {
    this.stopLeading();
    this.term += 2;
    this.lead();
  }

  /** As an operator. Returns the result of the admin command. */
  changeTarget(target: string, change: TargetChange, path?: string) {
    const actor = { method: 'local', name: 'ada', roles: ['operator'], address: '' } as const;
    const input = JSON.stringify({ target, change, path });
    const command = this.request({
      kind: 'directive',
      name: path === undefined ? 'changeTarget' : 'changeTargetPath',
      input,
      actor,
      reason: '',
    });
    return this.applyNow(command).operations[0]?.result;
  }

  append(command: Command, done: (entry: AppliedEntry) => void = () => undefined): number {
    const index = this.#next();
    this.clock.after(this.#commitMs, () => done(this.#apply(index, command)));
    return index;
  }

  applyNow(command: Command): AppliedEntry {
    return this.#apply(this.#next(), command);
  }

  request(request: OperationRequest): Command {
    this.#seq += 1;
    return {
      kind: 'operation',
      opId: { nodeId: 1, bootId: 1, seq: this.#seq },
      lowestOpenSeq: this.#seq,
      request,
    };
  }

  /** Submits and waits for the commit. */
  async submit(transaction: TransactionInput, defaults = NODE_DEFAULTS): Promise<void> {
    this.append(this.request({ kind: 'submit', transaction, defaults }));
    await this.clock.advance(this.#commitMs);
  }

  /** The committed transaction, at once. */
  committedNow(gid: string): Transaction | undefined {
    const definition = this.state.tree.get(definitionKey(gid));
    const state = this.state.tree.get(stateKey(gid));
    return definition === undefined || state === undefined
      ? undefined
      : decodeTransaction(definition, state);
  }

  transaction(gid: string): Promise<Transaction | undefined> {
    return new StateTransactionSource(() => this.state).load(gid);
  }

  async statuses(gid: string): Promise<readonly string[]> {
    const transaction = await this.transaction(gid);
    const rows = transaction?.state.branches.map(({ status }) => status) ?? [];
    return [transaction?.state.status ?? 'unknown', ...rows];
  }

  /** Advances committed since the last submit or so: their decisions, in order. */
  get advances(): readonly Extract<Command, { kind: 'advance' }>[] {
    return this.committed.flatMap(({ command }) => (command.kind === 'advance' ? [command] : []));
  }

  #next(): number {
    this.#index += 1;
    return this.#index;
  }

  #apply(index: number, command: Command): AppliedEntry {
    const entry = { index, term: this.term, timeMs: this.clock.nowMs, commands: [command] };
    const applied = this.#machine.execute(entry, this.state);
    this.committed.push({ command, atMs: this.clock.nowMs });
    if (command.kind === 'operation' && command.request.kind === 'directive') this.admin.changed();
    this.scheduler.onApplied(applied);
    return applied;
  }
}

export function saga(
  gid: string,
  stepCount: number,
  over: Partial<TransactionInput> = {},
): TransactionInput {
  return {
    gid,
    type: 'saga',
    steps: Array.from({ length: stepCount }, (_, step) => ({
      action: `http://s${step + 1}/act`,
      compensate: `http://s${step + 1}/undo`,
    })),
    payloads: Array.from({ length: stepCount }, () => new TextEncoder().encode('{}')),
    queryPrepared: undefined,
    protocol: undefined,
    customData: undefined,
    rollbackReason: undefined,
    options: {},
    ...over,
  };
}
