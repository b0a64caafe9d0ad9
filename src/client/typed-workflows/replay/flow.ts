// The `flow` object that is passed to a workflow's function. It turns each method call into a step,
// and hands that to the replayer (replayer.ts), which runs it or replays its recorded result.

import { UsageError } from '../../core/errors.ts';
import { scheduledTimeOf } from '../../core/gid.ts';
import { checkUnmasked } from '../../core/masked-secrets.ts';
import {
  type FanOutOptions,
  type Flow,
  type SignalKey,
  signalOf,
  type Workflow,
} from '../definition.ts';
import { childStep } from '../steps/children.ts';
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
import { checkInputSync, checkNextInput } from '../validation.ts';
import { canonical, toJson } from '../wire.ts';
import { checkChildInput } from './child-inputs.ts';
import { allBranchesOf } from './commit-points.ts';
import { fanOut } from './fan-out.ts';
import type { FlowHost } from './host.ts';
import { REJECTED } from './settlement.ts';

export function flowOf(host: FlowHost): Flow {
  const { workflow, gid, clock } = host;
  const requestStep = (name: string, make: () => Step): Promise<never> =>
    host.requestStep(name, make) as Promise<never>;
  const waitCounts = new Map<string, number>();
  return {
    gid,
    scheduledTime:
      host.scheduledMs === undefined ? scheduledTimeOf(gid) : new Date(host.scheduledMs),
    get isReplaying() {
      return host.isReplaying();
    },
    logger: (logger) => silencedWhile(() => host.isReplaying(), logger),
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
    setProgress: (value) => host.setProgress(value),
    commit: (options) => host.commit(options),
    onRollback: (name, cleanup) =>
      void requestStep(name, () => cleanupStep(workflow, name, cleanup)),
    executeChild: (name, child, input, options = {}) =>
      requestStep(name, () => {
        const json = canonical(toJson(input));
        const step = childStep(host, name, child, json, options);
        if (host.recorded(name) === undefined) checkChildInput(host, child, { input, json });
        return step;
      }),
    fanOut: (
      name: string,
      child: Workflow,
      items: readonly unknown[],
      options: FanOutOptions = {},
    ) => fanOut(host, name, child, items, options) as Promise<never>,
    continueAsNew(input, options = {}) {
      const next = host.guarded('continueAsNew', () => {
        const nextInput = canonical(toJson(input));
        checkInputSync(workflow, nextInput);
        if (host.isLive())
          checkNextInput(workflow, host.input, checkUnmasked(input, nextInput, 'the input'));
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
  const valid = received.then((data) =>
    data === REJECTED ? waitFor(host, waitCounts, signal, options) : data,
  );
  host.noteWrapped(received, valid);
  return valid;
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
        'only a repeatable signal can be closed. For any other signal, give its wait a timeout',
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

function never(): Promise<never> {
  return new Promise(() => undefined);
}

/** The levels of the console, pino, winston and NestJS. */
const LEVELS = /^(log|silly|trace|debug|verbose|http|info|warn|error|fatal)$/;

function silencedWhile<Logger extends object>(isSilent: () => boolean, logger: Logger): Logger {
  return new Proxy(logger, {
    get(target, key): unknown {
      const member: unknown = Reflect.get(target, key);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => {
        if (LEVELS.test(String(key)) && isSilent()) return undefined;
        const result: unknown = Reflect.apply(member, target, args);
        return key === 'child' ? silencedWhile(isSilent, result as object) : result;
      };
    },
  });
}
