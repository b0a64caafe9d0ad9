// The `flow` object that is passed to a workflow's function. It turns each method call into a step,
// and hands that to the execution (execution.ts), which runs it or replays its recorded result.

import { failureIn, NondeterminismError, UsageError } from '../../core/errors.ts';
import {
  type CommitOptions,
  checkName,
  type FanOutOptions,
  type Flow,
  type SignalKey,
  signalOf,
  type Workflow,
} from '../definition.ts';
import { reasonOf } from '../errors.ts';
import {
  childStep,
  itemsOf,
  type Parent,
  type Slice,
  sliceStep,
  slicesOf,
} from '../steps/children.ts';
import {
  callStep,
  cleanupStep,
  codeStep,
  type Step,
  sleepStep,
  sleepUntilStep,
  type WaitOptions,
  waitStep,
} from '../steps/steps.ts';
import { checkInputSync } from '../validation.ts';
import { canonical, type JournalRow, toJson } from '../wire.ts';
import { changedFanOutMessage, hasOtherContent } from './changes.ts';
import { allBranchesOf } from './commit-points.ts';
import type { Ending } from './ending.ts';
import type { ReplayClock } from './replay-clock.ts';
import { REJECTED } from './settlement.ts';

/** What the flow needs of its execution. */
export interface FlowHost extends Parent {
  readonly clock: ReplayClock;
  /**
   * Adds the step that `make` builds to the execution, and resolves to its result. If `make`
   * throws, the execution stops and the promise never settles. A continuation, such as the next
   * slice (batch of items) of a fan-out, is accepted even after the function has returned.
   */
  requestStep(name: string, make: () => Step, isContinuation?: boolean): Promise<unknown>;
  /**
   * Runs `compute` for a `flow` method that is not a step. If it throws, the execution stops, as
   * with `requestStep`, and the error is also thrown to the caller.
   */
  guarded<Value>(name: string, compute: () => Value): Value;
  commit(options: CommitOptions | undefined): Promise<void>;
  patched(id: string): boolean;
  end(ending: Ending): void;
  /**
   * The error to report if continue-as-new would abandon a concurrent branch of the function that
   * is half done (commit-points.ts CM5).
   */
  abandonedBranch(): Error | undefined;
  /** The step of this name in the journal, the workflow's recorded steps. */
  recorded(name: string): JournalRow | undefined;
  /** Whether the function has started the step, and has not received its result. */
  isPending(name: string): boolean;
  hasSucceeded(name: string): boolean;
}

export function flowOf(host: FlowHost): Flow {
  const { workflow, gid, clock } = host;
  const requestStep = (name: string, make: () => Step): Promise<never> =>
    host.requestStep(name, make) as Promise<never>;
  const waitCounts = new Map<string, number>();
  return {
    gid,
    call: (name: string, step: Parameters<typeof callStep>[2]) =>
      requestStep(name, () => callStep(workflow, name, step)),
    step: (name, execute, options) =>
      requestStep(name, () => codeStep(workflow, name, execute, options as never)),
    sleep: (name, duration) => requestStep(name, () => sleepStep(name, duration)),
    sleepUntil: (name, date) => requestStep(name, () => sleepUntilStep(name, date)),
    waitFor: (signal: string, options: WaitOptions = {}) =>
      waitFor(host, waitCounts, signal, options),
    closeSignal: (signal, options = {}) => closeSignal(host, waitCounts, signal, options),
    now: () => new Date(host.guarded('now', () => clock.nowMs())),
    random: () => host.guarded('random', () => clock.random(`${gid} ${host.generation}`)),
    patched: (id) => host.patched(id),
    commit: (options) => host.commit(options),
    onRollback: (name, cleanup) => void requestStep(name, () => cleanupStep(name, cleanup)),
    executeChild: (name, child, input, options = {}) =>
      requestStep(name, () => {
        const json = canonical(toJson(input));
        const step = childStep(host, name, child, json, options);
        if (host.recorded(name) === undefined) checkInputSync(child, json);
        return step;
      }),
    fanOut: (name, child, items, options = {}) =>
      fanOut(host, name, child, items, options) as Promise<never>,
    continueAsNew(input, options = {}) {
      const next = host.guarded('continueAsNew', () => {
        const nextInput = canonical(toJson(input));
        checkInputSync(workflow, nextInput);
        return { nextInput, allBranches: allBranchesOf(options, 'its options') };
      });
      const error = next.allBranches ? undefined : host.abandonedBranch();
      host.end(error ? { kind: 'broken', error } : { kind: 'returned', result: '', ...next });
      return never();
    },
  };
}

/**
 * `waitCounts`: the number of waits so far, for each repeatable signal (one that can be sent many
 * times). A wait that consumes an invalid signal yields `REJECTED`, and is repeated.
 */
function waitFor(
  host: FlowHost,
  waitCounts: Map<string, number>,
  signal: string,
  options: WaitOptions,
): Promise<unknown> {
  const { workflow } = host;
  const declared = workflow.signals?.[signal];
  if (declared === undefined || !('isRepeatable' in declared))
    return host.requestStep(signal, () => waitStep(workflow, signal, options));
  const received = host.requestStep(signal, () => nextWait(host, waitCounts, signal, options));
  return received.then((data) =>
    data === REJECTED ? waitFor(host, waitCounts, signal, options) : data,
  );
}

function nextWait(
  host: FlowHost,
  waitCounts: Map<string, number>,
  signal: string,
  options: WaitOptions,
): Step {
  const { workflow } = host;
  const { name } = signalOf(workflow, signal, options.key);
  const count = waitCounts.get(name) ?? 0;
  if (host.isPending(`${name}#${count}`)) {
    throw new UsageError(
      'an earlier wait for this signal is still open, and would take the next one. Use the timeout of waitFor instead of a race, or await that wait again',
    );
  }
  waitCounts.set(name, count + 1);
  return waitStep(workflow, signal, options, count + 1);
}

/** Takes the queued signals with closing waits, of which the last times out at once. */
async function closeSignal(
  host: FlowHost,
  waitCounts: Map<string, number>,
  signal: string,
  options: SignalKey,
): Promise<unknown[]> {
  const queued: unknown[] = [];
  let slot = '';
  const closingWait = (): Step => {
    if (!signalOf(host.workflow, signal, options.key).isRepeatable)
      throw new UsageError(
        'only a repeatable signal can be closed. Give the wait for any other a timeout',
      );
    const wait = nextWait(host, waitCounts, signal, options);
    slot = wait.name;
    return { ...wait, begin: { type: 'wait', name: wait.name, duration_ms: 1, isClosing: true } };
  };
  for (;;) {
    const data = await host.requestStep(signal, closingWait);
    if (data === REJECTED) continue;
    if (!host.hasSucceeded(slot)) return queued;
    queued.push(data);
  }
}

/** Runs one child workflow per item. The items are split into slices, each of which is one step. */
async function fanOut(
  host: FlowHost,
  name: string,
  child: Workflow,
  rawItems: readonly unknown[],
  options: FanOutOptions,
): Promise<unknown[]> {
  const slices = host.guarded(name, (): readonly Slice[] => {
    checkName(name, 'its name');
    const items = itemsOf(child, rawItems);
    // Validate all items before the first child starts.
    if (host.recorded(`${name}:0`) === undefined)
      for (const [at, item] of items.entries()) checkInputSync(child, item, `item ${at}`);
    return slicesOf(child, items, options);
  });
  const results: unknown[][] = [];
  let firstChangedSlice: string | undefined;
  const stepOf = (sliceName: string, slice: Slice): Step => {
    const [step, row] = [sliceStep(host, sliceName, slice), host.recorded(sliceName)];
    if (row === undefined && firstChangedSlice !== undefined)
      throw new NondeterminismError(host.gid, changedFanOutMessage(firstChangedSlice, sliceName));
    if (row !== undefined && hasOtherContent(step, row)) firstChangedSlice ??= sliceName;
    return step;
  };
  try {
    for (const [at, slice] of slices.entries()) {
      const step = `${name}:${at}`;
      const values = await host.requestStep(step, () => stepOf(step, slice), at > 0);
      // A slice whose results were too large to record yields nulls, so later results keep their
      // positions.
      results.push((values as unknown[] | undefined) ?? slice.items.map(() => null));
    }
  } catch (error) {
    // Fail the workflow instead of throwing. If the function could catch the failure, the earlier
    // slices would remain in effect and this one would not.
    const failure = failureIn(error);
    if (failure === undefined) throw error;
    host.end({ kind: 'failed', reason: reasonOf(failure), isEarly: true });
    return await never();
  }
  return results.flat();
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}
