// Generated transactions in trouble, on the real machine and scheduler, and repairs to try on them.

import fc from 'fast-check';
import { suspendRestored } from '../../../../src/engine/admin/index.ts';
import type { RepairRequest } from '../../../../src/engine/commands/index.ts';
import { awaitsReplay } from '../../../../src/engine/patterns/index.ts';
import type {
  StepOptions,
  Transaction,
  WorkflowEvent,
} from '../../../../src/engine/transaction/index.ts';
import { bareInput, bytes, DAY_MS, DEFAULTS } from '../machine/fixtures.ts';
import { KEYED, keyedInput, keyedStep } from '../machine/keyed-fixtures.ts';
import { KeyedLeader, REFUSAL, SUCCESS, UNKNOWN } from '../scheduler/keyed-leader.ts';

const SUSPEND: WorkflowEvent = { type: 'suspend', retries: [] };
const idOf = (at: number): string => `0${at + 1}`;

/** The last step gets no result, or is refused. A `bare` step has no compensation. */
export const incidents = fc.record({
  type: fc.constantFrom('saga', 'saga', 'workflow', 'workflow', 'msg', 'tcc', 'xa'),
  steps: fc.array(fc.constantFrom('plain', 'bare', 'keyed', 'pivot'), {
    minLength: 1,
    maxLength: 3,
  }),
  isRefused: fc.constantFrom(false, false, true),
  isUndoFailing: fc.boolean(),
  isCancelled: fc.boolean(),
  aftermath: fc.constantFrom('none', 'none', 'expiry', 'expiry', 'restore', 'recovery', 'end'),
});

export type Incident = typeof incidents extends fc.Arbitrary<infer T> ? T : never;

function submitSaga(node: KeyedLeader, { type, steps }: Incident): void {
  const isMessage = type === 'msg';
  const options = steps.map((kind): StepOptions => {
    if (kind === 'pivot' && !isMessage) return { isPivot: true, provider: { refusedBy: [402] } };
    if (kind !== 'keyed') return {};
    return isMessage ? { provider: {} } : KEYED;
  });
  const urls = steps.map((kind, at) => ({
    action: `http://s${at}/do`,
    compensate: isMessage || kind === 'bare' || kind === 'pivot' ? '' : `http://s${at}/undo`,
  }));
  const transaction = keyedInput(options, { type: isMessage ? 'msg' : 'saga', steps: urls });
  node.ask({ kind: 'submit', transaction, defaults: DEFAULTS });
}

function prepareTwoPhase(node: KeyedLeader, type: 'tcc' | 'xa', incident: Incident): void {
  const transaction = bareInput('g', { type });
  node.ask({ kind: 'prepare', transaction, defaults: DEFAULTS });
  for (const at of incident.steps.keys()) {
    const url = `http://s${at}/`;
    const registration =
      type === 'xa' ? { kind: type, url } : { kind: type, confirm: url, cancel: url };
    node.ask({
      kind: 'registerBranch',
      gid: 'g',
      branchId: idOf(at),
      registration,
      payload: bytes('{}'),
    });
  }
  if (incident.isRefused) node.ask({ kind: 'submit', transaction, defaults: DEFAULTS });
}

function stepEvent(kind: Incident['steps'][number], name: string): WorkflowEvent {
  const step = { type: 'step', name, url: 'http://pay/do', fingerprint: 'f' } as const;
  if (kind === 'keyed') return keyedStep(name);
  if (kind === 'pivot') return { ...step, body: '{}', provider: { isPivot: true } };
  const compensation = { url: 'http://pay/undo', payload: '{}' };
  return kind === 'bare' ? step : { ...step, compensation };
}

/** Acts as a worker that takes the lease, and sends each list of events as a checkpoint. */
function work(node: KeyedLeader, ...checkpoints: readonly WorkflowEvent[][]): void {
  const run = `run-${node.committedNow('g')?.state.updateTimeMs}`;
  for (const [seq, events] of [[], ...checkpoints].entries()) {
    const change = { checkpoint: { run, seq, known: 0, events } };
    node.ask({ kind: 'changeWorkflow', gid: 'g', change, rowsMax: 100 });
  }
}

function startWorkflow(node: KeyedLeader, { steps, isRefused }: Incident): void {
  const options = { extensions: { isAllOrNothing: true, keySeed: 'seed' } } as const;
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/', options });
  node.ask({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: '', events: [] });
  const checkpoints = steps.flatMap((kind, at): WorkflowEvent[][] => {
    const name = idOf(at);
    const result = { type: 'result', name, status: 'succeed', data: '{}' } as const;
    const attempt = {
      type: 'attempt',
      name,
      op: 'action',
      outcome: 'unknown',
      detail: 'lost',
      durationMs: 1,
      retryInMs: 10_000,
    } as const;
    const failure = [
      { ...result, status: 'failed' },
      { type: 'fail', reason: 'refused: no' },
    ] as const;
    const last = isRefused ? [...failure] : [attempt];
    return [[stepEvent(kind, name)], at < steps.length - 1 ? [result] : last];
  });
  work(node, ...checkpoints, [SUSPEND]);
}

export async function stage(incident: Incident): Promise<KeyedLeader> {
  const { type, steps, isRefused, isUndoFailing, isCancelled, aftermath } = incident;
  const node = new KeyedLeader();
  const last = idOf(steps.length - 1);
  node.plans = {
    [`action ${last}`]: isRefused ? REFUSAL : UNKNOWN,
    [`confirm ${last}`]: UNKNOWN,
    [`commit ${last}`]: UNKNOWN,
    ...Object.fromEntries(
      ['compensate 01', 'cancel 01', 'rollback 01'].map((line) => [
        line,
        isUndoFailing ? UNKNOWN : SUCCESS,
      ]),
    ),
  };
  // A recovery keeps a decision on which no leader has acted.
  if (aftermath === 'recovery') node.stopLeading();
  if (type === 'workflow') startWorkflow(node, incident);
  else if (type === 'tcc' || type === 'xa') prepareTwoPhase(node, type, incident);
  else submitSaga(node, incident);
  await node.settle();
  if (isCancelled && type === 'workflow')
    node.ask({ kind: 'abort', gid: 'g', type, rollbackReason: 'cancelled', isAllOrNothing: true });
  if (aftermath === 'end') await runOn(node);
  if (aftermath === 'expiry') await node.outage(2 * DAY_MS);
  if (aftermath === 'restore' || aftermath === 'recovery')
    await node.restoreAfter(1_000, () => suspend(node), 'all');
  await node.settle();
  // A later refusal would start a rollback that no preview can know of.
  node.plans[`action ${last}`] = UNKNOWN;
  return node;
}

function suspend(node: KeyedLeader): void {
  node.propose(suspendRestored, { gids: ['g'] });
}

/** The services are well again, and a worker replays the workflow if a rollback waits for that. */
export async function runOn(node: KeyedLeader): Promise<void> {
  node.plans = {};
  for (let round = 0; round < 4; round += 1) {
    if (awaitsReplay(node.committedNow('g')!)) work(node, [SUSPEND]);
    await node.clock.advance(25_000);
  }
}

export const choices = fc.record({
  action: fc.constantFrom(
    ...(['retry', 'abort', 'abort', 'force-stop', 'edit-branch', 'edit-headers'] as const),
    ...(['resolve-branch', 'resolve-branch', 'resolve-branch', 'resolve-branch'] as const),
    ...(['release', 'reverse', 'add-branch', 'restart'] as const),
  ),
  row: fc.nat(5),
  outcome: fc.constantFrom('succeeded', 'refused', 'not-done'),
  option: fc.constantFrom(undefined, 'now', 'allOrNothing'),
});

export type Choice = typeof choices extends fc.Arbitrary<infer T> ? T : never;

/** Prefers the rows that have been called, because a repair of the others is mostly refused. */
export function requestOf(choice: Choice, { definition, state }: Transaction): RepairRequest {
  const { action, outcome, option } = choice;
  const calls = definition.branches.filter(({ op }) => op !== 'resume' && op !== 'result');
  const called = definition.branches.filter(
    (branch, row) => calls.includes(branch) && state.branches[row]!.attemptCount > 0,
  );
  const pool = choice.row < 4 && called.length > 0 ? called.slice(-1) : calls;
  const { branchId, op } = pool[choice.row % pool.length] ?? { branchId: '01', op: 'action' };
  const hasResponse = outcome === 'succeeded' && state.type === 'workflow' && op === 'action';
  switch (action) {
    case 'resolve-branch':
      return { action, branchId, op, outcome, response: hasResponse ? `${choice.row}` : undefined };
    case 'edit-branch':
      return { action, branchId, op, url: 'http://other/' };
    case 'edit-headers':
      return { action, headers: { 'x-token': 'new' }, force: true };
    case 'add-branch': {
      const url = 'http://lost/';
      const registration =
        state.type === 'xa'
          ? ({ kind: 'xa', url } as const)
          : ({ kind: 'tcc', confirm: url, cancel: url } as const);
      return { action, branchId: '09', registration };
    }
    case 'abort':
      return option === undefined ? { action } : { action, [option]: true };
    case 'retry':
    case 'force-stop':
    case 'release':
    case 'reverse':
    case 'restart':
      return { action };
  }
}
