// A typed workflow that does what a random plan says, for the simulator and the chaos tests. The
// movements of every part sum to zero.

import {
  type Branch,
  createWorkflow,
  FailureError,
  type Schema,
  type StrictFlow,
  typed,
} from '../../src/client/index.ts';
import type { Prng } from '../simulation/prng.ts';

export interface Movement {
  readonly account: number;
  readonly amount: number;
}

export interface Part {
  readonly kind: 'calls' | 'parallel' | 'code' | 'race' | 'sleep' | 'wait' | 'limited' | 'fallback';
  readonly from: number;
  readonly to: number;
  readonly amount: number;
  /** Of a sleep, a race or a wait. 0: a wait without a timeout. */
  readonly ms: number;
}

export interface Services {
  readonly url: string;
  /** What a step in code does. It throws like a service's handler. */
  move(branch: Branch, movement: Movement): Promise<void>;
}

const KINDS = [
  'calls',
  'parallel',
  'code',
  'race',
  'sleep',
  'wait',
  'wait',
  'limited',
  'fallback',
] as const;

export function drawPlan(random: Prng, accounts: number, waitMsMax: number): Part[] {
  return Array.from({ length: 1 + random.int(4) }, () => {
    const kind = random.pick(KINDS);
    const ms = 1 + random.int(kind === 'race' ? 60 : waitMsMax);
    return {
      kind,
      from: random.int(accounts),
      to: random.int(accounts),
      amount: 1 + random.int(100),
      ms: kind === 'wait' && random.chance(0.3) ? 0 : ms,
    };
  });
}

/** Whether a commit point follows the part. */
export function commits({ amount }: Part): boolean {
  return amount % 3 === 0;
}

const approval: Schema<boolean> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value) =>
      typeof value === 'boolean' ? { value } : { issues: [{ message: 'no boolean' }] },
  },
};

/** Its result lists the parts whose signal it got. The signal of part 2 is `approval:2`. */
export function plannedWorkflow(services: Services, timeout?: number) {
  const retry = { initialInterval: 200, maxInterval: 2_000 };

  async function run(flow: StrictFlow<{ approval: typeof approval }>, part: Part, at: number) {
    const { kind, ms } = part;
    const out = { account: part.from, amount: -part.amount };
    const into = { account: part.to, amount: part.amount };
    const { url } = services;
    const call = (name: string, payload: Movement, maxAttempts = Number.POSITIVE_INFINITY) =>
      flow.call(`${name}-${at}`, {
        url,
        payload,
        compensate: { url },
        retry: { ...retry, maxAttempts },
        timeout: 3_000,
      });
    switch (kind) {
      case 'calls':
      case 'limited':
        await call('out', out);
        await call('in', into, kind === 'limited' ? 2 : undefined);
        return undefined;
      case 'fallback':
        await call('card', out).catch(() => call('wallet', out));
        await call('in', into);
        return undefined;
      case 'parallel':
        await Promise.all([call('out', out), call('in', into)]);
        return undefined;
      case 'code': {
        const move = (branch: Branch) => services.move(branch, out);
        // Its source text is hashed into the state, and each transpiler would give a seed another run.
        move.toString = () => 'move';
        await flow.step(`out-${at}`, move, { compensate: move, retry });
        await call('in', into);
        return undefined;
      }
      case 'race': {
        // A replay that picks another winner misses a recorded step.
        const sent = call('out', out);
        const slept = flow.sleep(`sleep-${at}`, ms);
        const winner = await Promise.race([sent.then(() => 'fast'), slept.then(() => 'slow')]);
        await call(winner, into);
        await sent;
        return undefined;
      }
      case 'sleep':
        await flow.sleep(`sleep-${at}`, ms);
        return undefined;
      case 'wait': {
        const key = String(at);
        return await (ms === 0
          ? flow.waitFor('approval', { key })
          : flow.waitFor('approval', { key, timeout: ms }));
      }
    }
  }

  return createWorkflow({
    name: timeout === undefined ? 'planned' : 'planned-with-timeout',
    input: typed<Part[]>(),
    signals: { approval },
    retryInterval: '1s',
    ...(timeout === undefined ? {} : { timeout }),
    async run(flow, plan) {
      const signalled: number[] = [];
      const allBranches = plan.some(({ kind }) => kind === 'parallel' || kind === 'race');
      for (const [at, part] of plan.entries()) {
        const approved = await run(flow, part, at);
        if (approved === false) throw new FailureError('not approved');
        if (approved === true) signalled.push(at);
        if (commits(part)) await flow.commit({ allBranches });
      }
      return signalled;
    },
  });
}
