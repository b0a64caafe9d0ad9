// A model of one branch. Every order of its events, up to a bound, must keep the barrier's promises.
//
// A crash is an error at the same point: before the commit, in the fallback, or before the submit of
// a message. A crash after the handler's end only loses the response, so a repeat covers it.

import { expect } from 'vitest';
import type { App, Route } from '../lib/app.ts';
import { callBranch } from '../lib/branch-call.ts';
import type { Database } from '../lib/databases.ts';
import { post } from '../lib/http.ts';
import { type Call, instruct, OK, reportOf } from '../lib/participants.ts';
import type { Case, Cases, Stage } from '../lib/stage.ts';

const LENGTH = Number(process.env['CONFORMANCE_EVENTS'] ?? 2);
const AT_ONCE = 4;
const CRASH = instruct({ throw: 'crash' });

type Event =
  | 'action'
  | 'action crashes'
  | 'action refuses'
  | 'fallback crashes'
  | 'submit is lost'
  | 'check-back'
  | 'compensation'
  | 'compensation crashes';

const COMMON: readonly Event[] = ['action', 'action crashes', 'action refuses', 'compensation'];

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

  readonly gid: string;

  constructor(gid: string) {
    this.gid = gid;
  }

  /** Steers the code of the handlers. */
  code(call: Call) {
    const isFallback = reportOf(call).argument === 'fallback';
    if (this.isCompensated) this.violations.push('code has begun after the compensation');
    this.hasFallback ||= isFallback;
    if (isFallback) return this.event === 'fallback crashes' ? CRASH : OK;
    if (this.event === 'action refuses' || this.event === 'fallback crashes')
      return instruct({ fail: 'no funds' });
    return this.event.endsWith('crashes') ? CRASH : OK;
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
  readonly route: Route;
  readonly database: Database;
}

/** Does what the cluster does at the timeout of each prepared message. */
async function checkBack({ s, app }: Setup, run: Run): Promise<void> {
  for (const gid of run.messages) {
    if ((await s.node.query(gid))?.status !== 'prepared') continue;
    const ids = { gid, trans_type: 'msg', branch_id: '00', op: 'msg' };
    const { status } = await callBranch(app, 'check-back', ids);
    expect([200, 409]).toContain(status);
    const change = status === 200 ? 'submit' : 'abort';
    await post(s.node.origin, `/api/dtmsvr/${change}`, { gid, trans_type: 'msg' });
  }
}

async function play(setup: Setup, run: Run, event: Event): Promise<number | undefined> {
  const { s, app, route } = setup;
  const { gid } = run;
  run.event = event;
  if (event === 'check-back') return await checkBack(setup, run).then(() => undefined);
  if (event.startsWith('compensation')) {
    const { status } = await callBranch(app, 'call', { gid, op: 'compensate' });
    run.isCompensated ||= status === 200;
    return status;
  }
  const payload = {
    declare: true,
    action: s.services.url('deliver'),
    checkBack: app.url('check-back'),
  };
  const { status } = await callBranch(app, route, { gid }, JSON.stringify(payload));
  run.learn(status);
  return status;
}

/** Plays the events, then what the cluster would send next, and returns the broken promises. */
async function violationsOf(
  setup: Setup,
  run: Run,
  order: readonly Event[],
): Promise<readonly string[]> {
  const check = (holds: boolean, violation: string) => holds || run.violations.push(violation);
  for (const event of order) await play(setup, run, event);
  if (!run.isCompensated) {
    const status = await play(setup, run, 'action');
    check(status === 200 || status === 409, `a healthy action gets ${status}`);
  }
  check((await play(setup, run, 'compensation')) === 200, 'a healthy compensation fails');
  await play(setup, run, 'action');
  await checkBack(setup, run);

  const effects = (await setup.database.effects(run.gid)).join();
  const isDone = effects !== '';
  check(!isDone || effects === 'action,compensate', `the effects are ${effects}`);
  check(!(isDone && run.hasFallback), 'both the barrier call and its fallback have run');
  check(run.known !== 'refused' || !isDone, 'a refused action has taken effect');
  check(run.known !== 'succeeded' || isDone || run.hasFallback, 'a success has had no effect');
  const ends = await Promise.all([...run.messages].map((gid) => setup.s.end(gid)));
  const sent = ends.filter((end) => end === 'succeed').length;
  check(
    sent === Number(isDone && setup.route === 'message'),
    `${sent} messages follow "${effects}"`,
  );
  return run.violations.map((violation) => `${order.join(', ')}: ${violation}`);
}

function everyOrder(route: Route, events: readonly Event[]): Case {
  return async (s) => {
    const runs = new Map<string, Run>();
    // A derived gid begins with that of its branch.
    const runOf = (gid = ''): Run => runs.get(gid.slice(0, s.gid.length + 6))!;
    s.services.on('handler', (call) => runOf(call.query['gid']).code(call));
    const endpoint = await s.proxy(async (request, forward) => {
      const change = /\/(prepare|submit)$/.exec(request.target)?.[1];
      if (change === undefined) return await forward();
      const { gid } = JSON.parse(request.text) as { gid: string };
      runOf(gid).messages.add(gid);
      const isLost = change === 'submit' && runOf(gid).event === 'submit is lost';
      return isLost ? { status: 400 } : await forward();
    });
    const database = await s.world.database();
    const app = await s.app([], { database: database.url, endpoints: [endpoint] });
    const orders = ordersOf(events, LENGTH).entries();
    const violations: string[] = [];
    const work = async (): Promise<void> => {
      for (const [at, order] of orders) {
        const run = new Run(`${s.gid}-${String(at).padStart(5, '0')}`);
        runs.set(run.gid, run);
        violations.push(...(await violationsOf({ s, app, route, database }, run, order)));
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    expect(violations.length, violations.slice(0, 10).join('\n')).toBe(0);
    expect(runs.size).toBe(events.length ** LENGTH);
  };
}

export const ORDERS: Cases = {
  'of one barrier call': everyOrder('call', [...COMMON, 'compensation crashes']),
  'with a declared fallback': everyOrder('fallback', [...COMMON, 'fallback crashes']),
  'with a two-phase message': everyOrder('message', [...COMMON, 'submit is lost', 'check-back']),
};
