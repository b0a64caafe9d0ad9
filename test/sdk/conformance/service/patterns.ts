// The commands that start sagas, TCCs and messages, and operate schedules.

import { type AssentClient, FailureError, type SagaStep } from '../../../../src/client/index.ts';
import type { Commands, SagaEnd, ScheduleState } from '../language.ts';
import { defined } from './defined.ts';
import { ANY_2XX } from './payments.ts';

export const RUN_WAIT_MS = 120_000;

function secondsOf(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : ms / 1_000;
}

export function concurrencyOf({
  concurrencyKey,
  refusesIfHeld,
}: Commands['start' | 'schedule' | 'saga' | 'tcc' | 'message']) {
  return { concurrencyKey, onConflict: refusesIfHeld === true ? ('refuse' as const) : undefined };
}

function optionsOf(given: Commands['saga' | 'tcc' | 'message']) {
  const { gid, waitResult, name, labels, requireReceipt, headers: branchHeaders } = given;
  return defined({
    gid,
    waitResult,
    name,
    labels,
    requireReceipt,
    branchHeaders,
    ...concurrencyOf(given),
    timeoutToFailSeconds: secondsOf(given.timeoutMs),
    retryIntervalSeconds: secondsOf(given.retryIntervalMs),
  });
}

export async function saga(
  client: AssentClient,
  given: Commands['saga'],
): Promise<SagaEnd | undefined> {
  const { concurrent, retryLimit } = given;
  const built = client.saga({ ...optionsOf(given), ...defined({ concurrent, retryLimit }) });
  for (const [at, { after, compensateInputs, unproven, ...step }] of given.steps.entries()) {
    const own = Object.entries(compensateInputs ?? {}).map(
      ([field, path]) => [field, { path }] as const,
    );
    const needsOutcome = step.idempotency !== undefined && unproven !== true;
    built.add({
      ...(needsOutcome && { outcome: ANY_2XX, compensateOutcome: ANY_2XX }),
      ...step,
      ...(compensateInputs && { compensateInputs: Object.fromEntries(own) }),
    } as SagaStep);
    if (after !== undefined)
      built.runAfter(
        at,
        after.map((name) => given.steps.findIndex((one) => one.name === name)),
      );
  }
  if (given.run === true) return (await built.run({ waitMs: RUN_WAIT_MS })) as SagaEnd;
  await built.submit();
  return undefined;
}

export function tcc(client: AssentClient, given: Commands['tcc']): Promise<unknown[]> {
  return client.tcc(async (transaction) => {
    const responses: unknown[] = [];
    for (const branch of given.branches) {
      try {
        const reply = await transaction.callBranch(branch);
        responses.push(reply.json());
      } catch (error) {
        if (given.ignoresErrors !== true) throw error;
      }
    }
    if (given.fail !== undefined) throw new FailureError(given.fail);
    return responses;
  }, optionsOf(given));
}

export async function message(client: AssentClient, given: Commands['message']): Promise<void> {
  const built = client.msg({
    ...optionsOf(given),
    ...defined({ delaySeconds: secondsOf(given.delayMs) }),
  });
  for (const step of given.steps) built.add(step);
  await built.submit();
}

export async function operateSchedule(
  client: AssentClient,
  { id, action, fromMs = 0, toMs = 0 }: Commands['operateSchedule'],
): Promise<unknown> {
  const schedule = client.schedule(id);
  if (action === 'backfill') {
    const period = { from: new Date(fromMs), to: new Date(toMs), includeInDoubt: true };
    return (await schedule.backfill(period)).map(({ gid, state }) => ({ gid, state }));
  }
  if (action !== 'describe') return await schedule[action]();
  const { state, nextMs, counts } = (await schedule.describe())!;
  return { state, nextMs, started: counts.started } satisfies ScheduleState;
}
