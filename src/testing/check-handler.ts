// `checkHandler`: delivers one call in the ways that a cluster can, and compares the resulting states.

import { inspect, isDeepStrictEqual } from 'node:util';
import { CLUSTER_OPTIONS, MemoryCluster } from './cluster.ts';
import { HandlerCall, OPS, type Role } from './handler-call.ts';
import { deliverPair, type Pair, pairsOf } from './lost-updates.ts';
import { checkOptions } from './options.ts';
import type { HandlerCheck, HandlerFixture } from './types.ts';

const OPTIONS = [
  ...CLUSTER_OPTIONS.filter((name) => name !== 'services'),
  'setup',
  'payload',
  'pattern',
  'restores',
  'headers',
];
/** The virtual time in which the transactions that a handler has started must do their work. */
const SETTLING_TIME = '1h';

const NAMES = { action: 'the action', compensate: 'the compensation', confirm: 'the confirm' };

type Script = (call: HandlerCall) => Promise<unknown>;

interface Run {
  readonly state: unknown;
  readonly call: HandlerCall;
}

async function run(check: HandlerCheck, when: string, ...scripts: readonly Script[]): Promise<Run> {
  const cluster = new MemoryCluster(check);
  let teardown: HandlerFixture['teardown'];
  try {
    await cluster.ready();
    const fixture = await cluster.runAs('the setup', async () => await check.setup(cluster));
    teardown = () => fixture.teardown?.();
    const call = new HandlerCall(check, cluster, fixture);
    for (const script of scripts) await script(call);
    await cluster.skip(SETTLING_TIME);
    // A copy, because the next setup may reset the same object.
    const state = structuredClone(await cluster.runAs('state', async () => await fixture.state()));
    return { state, call };
  } catch (error) {
    throw new Error(`When ${when}: ${String(error)}`, { cause: error });
  } finally {
    await cluster.close();
    await teardown?.();
  }
}

async function expectState(
  check: HandlerCheck,
  expected: Run,
  when: string,
  ...scripts: readonly Script[]
): Promise<void> {
  const { state } = await run(check, when, ...scripts);
  if (isDeepStrictEqual(state, expected.state)) return;
  const [found, wanted] = [state, expected.state].map((one) => inspect(one, { depth: 8 }));
  throw new Error(`When ${when}, the state is ${found} instead of ${wanted}.`);
}

const act: Script = (call) => call.complete('action');
const undo: Script = (call) => call.complete('compensate');
const lift: Script = async ({ fixture }) => await fixture.liftRefusal?.();

/** Returns the run with a single delivery. */
async function checkRepeats(check: HandlerCheck, role: Role): Promise<Run> {
  const name = NAMES[role];
  const earlier = role === 'action' ? [] : [act];
  const deliver: Script = (call) => call.complete(role);
  const once = await run(check, `${name} is delivered once`, ...earlier, deliver);
  await expectState(check, once, `${name} is delivered twice`, ...earlier, deliver, deliver);
  for (const [index, moment] of once.call.moments.entries()) {
    const fail: Script = (call) => call.complete(role, index);
    await expectState(
      check,
      once,
      `${name} fails ${moment} a commit and is retried`,
      ...earlier,
      fail,
    );
  }
  return once;
}

async function checkFallback(check: HandlerCheck): Promise<void> {
  const once = await run(check, 'the fallback is taken', act, lift);
  const when = "the provider's responses are lost, and the refusal is lifted (see declareFallback)";
  await expectState(check, once, when, (call) => call.sendDuringOutage(), lift, act);
}

async function checkRestoring(check: HandlerCheck, initial: Run, done: Run): Promise<void> {
  await expectState(check, initial, 'the action is compensated', act, undo);
  for (const [index, moment] of done.call.moments.entries()) {
    const when = `the action fails ${moment} a commit and is compensated`;
    await expectState(check, initial, when, (call) => call.send('action', index), undo);
  }
  if (done.call.fixture.liftRefusal === undefined) return;
  const lifted = await run(check, 'the refusal is lifted', lift);
  await expectState(
    check,
    lifted,
    'an action without its fallback is compensated',
    lift,
    act,
    undo,
  );
}

async function checkCompensation(check: HandlerCheck, initial: Run, done: Run): Promise<void> {
  const undone = await checkRepeats(check, 'compensate');
  const hasEffect = !done.call.isRefused && !isDeepStrictEqual(done.state, initial.state);
  if (hasEffect && isDeepStrictEqual(undone.state, done.state))
    throw new Error(
      'The compensation changes nothing. Do the compensation and its action use the same barrier?',
    );
  // Nobody waits for the response of a late action, so it may be an error.
  const late: Script = (call) => call.send('action');
  await expectState(check, initial, 'the compensation arrives before the action', undo, late, late);
  if (check.restores === true) await checkRestoring(check, initial, done);
}

/** Accepts the state after two simultaneous calls only if some order of those calls gives it. */
async function checkSerializable(check: HandlerCheck, roles: Pair): Promise<void> {
  const when = `${NAMES[roles[0]]} of one gid and ${NAMES[roles[1]]} of another run at the same time`;
  const serial: unknown[] = [];
  for (const order of roles[0] === roles[1]
    ? [[0, 1]]
    : [
        [0, 1],
        [1, 0],
      ]) {
    const ended = await run(check, when, (call) => deliverPair(call, roles, order)).catch(
      () => undefined,
    );
    // The handler takes this payload only once, as with a unique order id.
    if (ended === undefined) return;
    serial.push(ended.state);
  }
  const { state } = await run(check, when, (call) => deliverPair(call, roles));
  if (serial.some((one) => isDeepStrictEqual(one, state))) return;
  const [found, ...wanted] = [state, ...serial].map((one) => inspect(one, { depth: 8 }));
  throw new Error(
    `When ${when}, the state is ${found}, but one after the other they give ${[...new Set(wanted)].join(' or ')}. An update is lost. Change the row in one statement, or read it with a database lock (SELECT … FOR UPDATE) inside the barrier. Any other lock that is taken there ends before the commit.`,
  );
}

function checkFixture({ pattern, restores }: HandlerCheck, fixture: HandlerFixture): void {
  if (fixture.confirm !== undefined && pattern !== 'tcc')
    throw new TypeError("a confirm needs the pattern 'tcc'");
  if (restores === true && fixture.compensate === undefined)
    throw new TypeError('restores needs a compensation');
}

export async function runHandlerCheck(check: HandlerCheck): Promise<void> {
  checkOptions(check, OPTIONS);
  if (!Object.hasOwn(OPS, check.pattern ?? 'saga'))
    throw new TypeError(
      `pattern must be one of ${Object.keys(OPS).join(', ')}, got ${check.pattern}`,
    );
  const initial = await run(check, 'nothing is delivered');
  checkFixture(check, initial.call.fixture);
  await expectState(check, initial, 'the setup runs again');
  const done = await checkRepeats(check, 'action');
  const { fixture, isRefused } = done.call;
  // A try may leave all work to its confirm.
  const confirms = fixture.confirm !== undefined && !isRefused;
  const ended = confirms ? await checkRepeats(check, 'confirm') : done;
  if (!isRefused && isDeepStrictEqual(ended.state, initial.state))
    throw new Error('The action succeeds without changing the state. Does it await its writes?');
  // A message's refusal is retried, so a fallback that is safe there is safe in every pattern.
  if (fixture.liftRefusal !== undefined) await checkFallback({ ...check, pattern: 'msg' });
  if (fixture.compensate !== undefined) await checkCompensation(check, initial, done);
  if (isRefused) return;
  for (const roles of pairsOf(fixture)) await checkSerializable(check, roles);
}
