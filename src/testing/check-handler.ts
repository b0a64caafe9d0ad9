// `checkHandler`: delivers one call in the ways that a cluster can, and compares the resulting states.

import { inspect, isDeepStrictEqual } from 'node:util';
import { type BranchHttpAnswer, newGid } from '../client/index.ts';
import { CLUSTER_OPTIONS, MemoryCluster } from './cluster.ts';
import { onCommits } from './explore/commits.ts';
import { connectionReset } from './messages.ts';
import { checkOptions } from './options.ts';
import type { HandlerCheck, HandlerFixture } from './types.ts';

const OPS = {
  saga: { action: 'action', compensate: 'compensate' },
  tcc: { action: 'try', compensate: 'cancel' },
  workflow: { action: 'action', compensate: 'rollback' },
  msg: { action: 'action', compensate: 'compensate' },
};
const OPTIONS = [
  ...CLUSTER_OPTIONS.filter((name) => name !== 'services'),
  'setup',
  'payload',
  'pattern',
];
const ATTEMPTS_MAX = 5;
/** The virtual time in which the transactions that a handler has started must do their work. */
const SETTLING_TIME = '1h';

type Role = 'action' | 'compensate';
type Script = (call: Call) => Promise<unknown>;

/** One call of the handler, with its own state and cluster. */
class Call {
  readonly fixture: HandlerFixture;
  /** The moments at which the last delivery could have been made to fail. */
  moments: string[] = [];
  /** Of the last response to the action. */
  isRefused = false;
  readonly #check: HandlerCheck;
  readonly #cluster: MemoryCluster;
  readonly #gid = newGid();

  constructor(check: HandlerCheck, cluster: MemoryCluster, fixture: HandlerFixture) {
    this.#check = check;
    this.#cluster = cluster;
    this.fixture = fixture;
  }

  /** Delivers the call once. `failsAt` is an index into `moments`. */
  async send(role: Role, failsAt?: number): Promise<BranchHttpAnswer> {
    const { pattern = 'saga', payload = null } = this.#check;
    const handler = this.fixture[role];
    if (typeof handler?.serve !== 'function')
      throw new TypeError(`the ${role} that setup returns must be a branchHandler`);
    const query = { gid: this.#gid, trans_type: pattern, branch_id: '01', op: OPS[pattern][role] };
    const moments: string[] = [];
    this.moments = moments;
    const serve = (): Promise<BranchHttpAnswer> =>
      onCommits(
        (commit, moment) => {
          commit.fails = moments.length === failsAt;
          moments.push(moment);
        },
        () => handler.serve(query, JSON.parse(JSON.stringify(payload))),
      );
    return await this.#cluster.runAs('the handler', serve);
  }

  /** Repeats the call until it has a result, as the cluster does. */
  async complete(role: Role): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      const { status, body } = await this.send(role);
      if (role === 'action') this.isRefused = status === 409;
      if (status === 200 || (status === 409 && role === 'action')) return;
      if (attempt === ATTEMPTS_MAX)
        throw new Error(
          `the ${role} still responds with ${status} after ${attempt} attempts: ${body}`,
        );
      await this.#cluster.skip('1m');
    }
  }

  /** Delivers the action while providers do their work, but their responses are lost. */
  async sendDuringOutage(): Promise<void> {
    const { network } = this.#cluster;
    network.intercept = async (sent) => {
      const response = await network.deliver(sent);
      if (network.providerAt(sent.url) !== undefined) throw connectionReset();
      return response;
    };
    // A pending refusal outlasts the first error by itself.
    await this.send('action');
    await this.send('action');
    network.intercept = undefined;
  }
}

interface Run {
  readonly state: unknown;
  readonly call: Call;
}

async function run(check: HandlerCheck, when: string, ...scripts: readonly Script[]): Promise<Run> {
  const cluster = new MemoryCluster({ requireIds: true, ...check });
  let teardown: HandlerFixture['teardown'];
  try {
    await cluster.ready();
    const fixture = await cluster.runAs('the setup', async () => await check.setup(cluster));
    teardown = () => fixture.teardown?.();
    const call = new Call(check, cluster, fixture);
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

/** Returns the run with a single delivery. */
async function checkRepeats(check: HandlerCheck, role: Role): Promise<Run> {
  const [name, earlier, deliver] =
    role === 'action' ? ['the action', [], act] : ['the compensation', [act], undo];
  const once = await run(check, `${name} is delivered once`, ...earlier, deliver);
  await expectState(check, once, `${name} is delivered twice`, ...earlier, deliver, deliver);
  for (const [index, moment] of once.call.moments.entries()) {
    const fail: Script = (call) => call.send(role, index);
    await expectState(
      check,
      once,
      `${name} fails ${moment} a commit and is retried`,
      ...earlier,
      fail,
      deliver,
    );
  }
  return once;
}

async function checkFallback(check: HandlerCheck): Promise<void> {
  const lift: Script = async ({ fixture }) => await fixture.liftRefusal?.();
  const once = await run(check, 'the fallback is taken', act, lift);
  const when = "the provider's responses are lost, and the refusal is lifted (see declareFallback)";
  await expectState(check, once, when, (call) => call.sendDuringOutage(), lift, act);
}

export async function runHandlerCheck(check: HandlerCheck): Promise<void> {
  checkOptions(check, OPTIONS);
  if (!Object.hasOwn(OPS, check.pattern ?? 'saga'))
    throw new TypeError(
      `pattern must be one of ${Object.keys(OPS).join(', ')}, got ${check.pattern}`,
    );
  const initial = await run(check, 'nothing is delivered');
  await expectState(check, initial, 'the setup runs again');
  const done = await checkRepeats(check, 'action');
  const { fixture, isRefused } = done.call;
  if (!isRefused && isDeepStrictEqual(done.state, initial.state))
    throw new Error('The action succeeds without changing the state. Does it await its writes?');
  // A message's refusal is retried, so a fallback that is safe there is safe in every pattern.
  if (fixture.liftRefusal !== undefined) await checkFallback({ ...check, pattern: 'msg' });
  if (fixture.compensate === undefined) return;
  const undone = await checkRepeats(check, 'compensate');
  if (!isRefused && isDeepStrictEqual(undone.state, done.state))
    throw new Error('The compensation changes nothing. Do it and its action use the same barrier?');
  await expectState(check, initial, 'the compensation arrives before the action', undo, act);
}
