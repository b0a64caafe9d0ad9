// A model of one branch, and of one message that is sent outside a handler. Every order of their
// events, up to a bound, must keep the promises of the barrier and of an outbox.
//
// A crash is an error at the same point: before the commit, in the fallback, or before the submit of
// a message. A crash after the handler's end only loses the response, so a repeat covers it. An
// action after its compensation stands for a late retry under a gid that the cluster has forgotten.

import { expect } from 'vitest';
import type { App, Route } from '../lib/app.ts';
import { callBranch } from '../lib/branch-call.ts';
import { type DatabaseProxy, proxyDatabase, withDeadlock } from '../lib/database-faults.ts';
import type { Database } from '../lib/databases.ts';
import { post } from '../lib/http.ts';
import { type Call, instruct, json, OK, reportOf } from '../lib/participants.ts';
import type { Case, Cases, Stage } from '../lib/stage.ts';

const LENGTH = Number(process.env['CONFORMANCE_EVENTS'] ?? 2);
const AT_ONCE = 4;
const CRASH = instruct({ throw: 'crash' });

/** Outside a handler, an action is an attempt to send the message. */
type Event =
  | 'action'
  | 'action crashes'
  | 'action refuses'
  | 'fallback crashes'
  | 'prepare response is lost'
  | 'check-back before the commit'
  | 'commit deadlocks'
  | 'commit response is lost'
  | 'submit is lost'
  | 'check-back'
  | 'compensation'
  | 'compensation crashes';

const ACTIONS: readonly Event[] = ['action', 'action crashes', 'action refuses'];
const COMMON: readonly Event[] = [...ACTIONS, 'compensation'];
const OF_OUTBOXES: readonly Event[] = [
  'submit is lost',
  'check-back',
  'prepare response is lost',
  'commit deadlocks',
  'commit response is lost',
];

function ordersOf(events: readonly Event[], length: number): readonly (readonly Event[])[] {
  if (length === 0) return [[]];
  return ordersOf(events, length - 1).flatMap((order) => events.map((event) => [...order, event]));
}

/** One order, under its own gid. */
class Run {
  /** The gids that were prepared. */
  readonly messages = new Set<string>();
  readonly violations: string[] = [];
  event: Event = 'action';
  /** What the cluster has learned from the responses. */
  known: 'nothing' | 'succeeded' | 'refused' = 'nothing';
  isCompensated = false;
  hasFallback = false;
  /** Counts the actions. A message on commit has this number in its URL and its payload. */
  attempt = 0;
  /** The attempt that has committed. */
  committed: number | undefined;
  checkingBack: Promise<void> | undefined;

  readonly gid: string;

  constructor(gid: string) {
    this.gid = gid;
  }

  check(holds: boolean, violation: string): void {
    if (!holds) this.violations.push(violation);
  }

  /** Steers the code of the handlers. */
  code(call: Call) {
    const isFallback = reportOf(call).argument === 'fallback';
    this.check(!this.isCompensated, 'code has begun after the compensation');
    this.hasFallback ||= isFallback;
    if (isFallback) return this.event === 'fallback crashes' ? CRASH : OK;
    if (this.event === 'action refuses' || this.event === 'fallback crashes')
      return instruct({ fail: 'no funds' });
    return this.event.endsWith('crashes') ? CRASH : instruct({ return: { attempt: this.attempt } });
  }

  learn(status: number): void {
    const known = { 200: 'succeeded' as const, 409: 'refused' as const }[status];
    if (known === undefined || this.isCompensated) return;
    if (this.known !== 'nothing' && this.known !== known)
      this.violations.push(`an action has ${known} after another had ${this.known}`);
    this.known = known;
  }
}

interface Setup {
  readonly s: Stage;
  readonly app: App;
  /** `command`: there is no handler. */
  readonly route: Route | 'command';
  readonly database: Database;
  readonly proxy: DatabaseProxy;
}

function isOutbox({ route }: Setup): boolean {
  return route === 'command' || route === 'send-on-commit';
}

/** Does what the cluster does at the timeout of each prepared message. */
async function checkBack({ s, app }: Setup, run: Run): Promise<void> {
  for (const gid of run.messages) {
    if ((await s.node.query(gid))?.status !== 'prepared') continue;
    const ids = { gid, trans_type: 'msg', branch_id: '00', op: 'msg' };
    const { status } = await callBranch(app, 'check-back', ids);
    if (status === 425 && run.event === 'check-back before the commit') continue;
    run.check(status === 200 || status === 409, `a check-back gets ${status}`);
    const change = status === 200 ? 'submit' : 'abort';
    await post(s.node.origin, `/api/dtmsvr/${change}`, { gid, trans_type: 'msg' });
  }
}

/** Makes one attempt, with the faults of the database that its event has. */
async function attempt<Value>(
  setup: Setup,
  run: Run,
  send: (urls: { action: string; checkBack: string }) => Promise<Value>,
): Promise<Value> {
  const { s, app, database, proxy } = setup;
  run.attempt += 1;
  const action = s.services.url(`deliver?attempt=${run.attempt}`);
  const work = () => send({ action, checkBack: app.url('check-back') });
  let value: Value;
  if (run.event === 'commit deadlocks')
    value = await withDeadlock(database.url, run.gid, 'commit', work);
  else if (run.event === 'commit response is lost') value = await proxy.losingCommit(run.gid, work);
  else value = await work();
  await run.checkingBack;
  if (isOutbox(setup) && run.committed === undefined) {
    const effects = await database.effects(run.gid);
    if (effects.length > 0) run.committed = run.attempt;
  }
  return value;
}

async function sendOutsideHandler(setup: Setup, run: Run): Promise<void> {
  const { gid, event } = run;
  const wasCommitted = run.committed !== undefined;
  const { value, problem } = await attempt(setup, run, ({ action, checkBack: url }) =>
    setup.app.try('sendOnCommit', { id: gid, action, checkBack: url, argument: null }),
  );
  const isCommitted = run.committed !== undefined;
  if (problem === undefined) {
    run.check(isCommitted, 'a success has had no effect');
    const expected = wasCommitted ? 'repeated' : 'done';
    run.check(value === expected, `an attempt is not ${expected}`);
    return;
  }
  const gets = `gets ${problem.kind}${problem.isOutcomeUnknown ? ' with an unknown outcome' : ''}`;
  if (wasCommitted) run.violations.push(`a retry after the commit ${gets}`);
  else if (event === 'action') run.violations.push(`a healthy attempt ${gets}`);
  else if (event === 'submit is lost') run.violations.push(`an attempt without its submit ${gets}`);
  else run.check(!isCommitted || problem.isOutcomeUnknown, 'a failure has had an effect');
}

async function play(setup: Setup, run: Run, event: Event): Promise<number | undefined> {
  const { app, route } = setup;
  const { gid } = run;
  run.event = event;
  if (event === 'check-back') return await checkBack(setup, run).then(() => undefined);
  if (route === 'command') return await sendOutsideHandler(setup, run).then(() => undefined);
  if (event.startsWith('compensation')) {
    const { status } = await callBranch(app, 'call', { gid, op: 'compensate' });
    run.isCompensated ||= status === 200;
    return status;
  }
  const { status } = await attempt(setup, run, (urls) =>
    callBranch(app, route, { gid }, JSON.stringify({ declare: true, ...urls })),
  );
  if (run.isCompensated) run.check(status !== 200, 'an action succeeds after its compensation');
  run.learn(status);
  return status;
}

/** Plays what the cluster would send next. */
async function endBranch(setup: Setup, run: Run): Promise<void> {
  if (!run.isCompensated) {
    const status = await play(setup, run, 'action');
    run.check(status === 200 || status === 409, `a healthy action gets ${status}`);
  }
  run.check((await play(setup, run, 'compensation')) === 200, 'a healthy compensation fails');
  const late = await play(setup, run, 'action');
  // A fallback that is declared after the compensation fails.
  const isBlocked = setup.route === 'fallback' && late === 500;
  run.check(late === 200 || late === 409 || isBlocked, `a healthy late action gets ${late}`);
}

/** Plays the events and their end, and returns the broken promises. */
async function violationsOf(
  setup: Setup,
  run: Run,
  order: readonly Event[],
): Promise<readonly string[]> {
  const { s, route, database } = setup;
  for (const event of order) await play(setup, run, event);
  if (route === 'command') {
    await play(setup, run, 'action');
    await play(setup, run, 'action');
  } else await endBranch(setup, run);
  await checkBack(setup, run);

  const effects = (await database.effects(run.gid)).join();
  const isDone = effects !== '';
  const expected = route === 'command' ? 'msg' : 'action,compensate';
  run.check(!isDone || effects === expected, `the effects are ${effects}`);
  run.check(!(isDone && run.hasFallback), 'both the barrier call and its fallback have run');
  run.check(run.known !== 'refused' || !isDone, 'a refused action has taken effect');
  run.check(run.known !== 'succeeded' || isDone || run.hasFallback, 'a success has had no effect');
  const known = await Promise.all([...run.messages].map((gid) => s.node.query(gid)));
  const gids = [...run.messages].filter((_, at) => known[at] !== undefined);
  const ends = await Promise.all(gids.map((gid) => s.end(gid)));
  const sent = ends.filter((end) => end === 'succeed').length;
  run.check(sent === Number(isDone && isOutbox(setup)), `${sent} messages follow "${effects}"`);
  for (const { query, text } of isOutbox(setup) ? s.services.to('deliver') : []) {
    if (!run.messages.has(query['gid'] ?? '')) continue;
    const hasPayload = text.replaceAll(' ', '').includes(`:${run.committed}}`);
    const isOwn = Number(query['attempt']) === run.committed && hasPayload;
    run.check(isOwn, 'the message is not that of the attempt that has committed');
  }
  return [...new Set(run.violations)].map((violation) => `${order.join(', ')}: ${violation}`);
}

/** One example of each kind of violation, with their number. */
function summaryOf(violations: readonly string[]): string {
  const kindOf = (violation: string): string => violation.slice(violation.indexOf(':'));
  return [...new Set(violations.map(kindOf))]
    .map((kind) => violations.filter((violation) => kindOf(violation) === kind))
    .map((alike) => `${alike[0]} (${alike.length} orders)`)
    .join('\n');
}

function everyOrder(route: Setup['route'], events: readonly Event[], length = LENGTH): Case {
  return async (s) => {
    const runs = new Map<string, Run>();
    // A derived gid begins with that of its branch, and an attempt's gid with its id.
    const runOf = (gid = ''): Run => runs.get(gid.slice(0, s.gid.length + 6))!;
    s.services.on('handler', (call) => runOf(call.query['gid']).code(call));
    const endpoint = await s.proxy(async (request, forward) => {
      const change = /\/(prepare|submit)$/.exec(request.target)?.[1];
      if (change === undefined) return await forward();
      const { gid } = JSON.parse(request.text) as { gid: string };
      const run = runOf(gid);
      const { event } = run;
      run.messages.add(gid);
      if (change === 'submit') return event === 'submit is lost' ? { status: 400 } : forward();
      const response = await forward();
      if (event === 'check-back before the commit') {
        run.checkingBack = checkBack(setup, run);
        await run.checkingBack;
      }
      return event === 'prepare response is lost' ? json({ message: 'broken' }, 500) : response;
    });
    const database = await s.world.database();
    const proxy = await proxyDatabase(database.url);
    s.defer(() => proxy.close());
    const app = await s.app([], { database: proxy.url, endpoints: [endpoint] });
    const setup: Setup = { s, app, route, database, proxy };
    const orders = ordersOf(events, length).entries();
    const violations: string[] = [];
    const work = async (): Promise<void> => {
      for (const [at, order] of orders) {
        const run = new Run(`${s.gid}-${String(at).padStart(5, '0')}`);
        runs.set(run.gid, run);
        violations.push(...(await violationsOf(setup, run, order)));
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    expect(violations.length, summaryOf(violations)).toBe(0);
    expect(runs.size).toBe(events.length ** length);
  };
}

/** An outbox has twice as many events, so its orders are shorter. */
const OUTBOX_LENGTH = Math.min(LENGTH, 3);

export const ORDERS: Cases = {
  'of one barrier call': everyOrder('call', [...COMMON, 'compensation crashes']),
  'with a declared fallback': everyOrder('fallback', [...COMMON, 'fallback crashes']),
  'of a message on commit outside a handler': everyOrder(
    'command',
    [...ACTIONS, ...OF_OUTBOXES, 'check-back before the commit'],
    OUTBOX_LENGTH,
  ),
  'of a message on commit in a handler': everyOrder(
    'send-on-commit',
    [...COMMON, ...OF_OUTBOXES],
    OUTBOX_LENGTH,
  ),
};
