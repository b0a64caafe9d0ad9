// Random workflow programs, for programs.property.slow.test.ts.
//
// An outage delays steps, so only a program without close races has one right outcome. Here every
// event has a duration of its own, a power of two in hours, so no two of them are within an hour.

import fc from 'fast-check';
import {
  createWorkflow,
  FailureError,
  StepRefusedError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';

export const HOUR_MS = 3_600_000;
export const SERVICE = 'http://service';
const COMBINATORS = ['all', 'allSettled', 'any', 'race'] as const;
const TIMED = ['sleep', 'timedWait', 'call', 'code', 'burst', 'child'] as const;
/** Their times do not depend on when the program gets to them. */
const FIXED = ['deadline', 'wait'] as const;

interface Leaf {
  readonly kind: (typeof TIMED)[number] | (typeof FIXED)[number];
  readonly fails: boolean;
  readonly isPatched: boolean;
  /** A commit point follows it. */
  readonly commits: boolean;
  /** Its call or child gets `flow.now()` and `flow.random()`, so a replay with other values stops. */
  readonly isStamped: boolean;
  /** Orders the durations. */
  readonly rank: number;
}

interface Group {
  /** `helper` starts its first part, and awaits it after the others. `catch` goes on after a refusal. */
  readonly kind: (typeof COMBINATORS)[number] | 'sequence' | 'helper' | 'catch';
  readonly parts: readonly Part[];
}

type Part = Leaf | Group;

export interface Program {
  readonly part: Part;
  /** It continues as new once, and takes the same steps again. */
  readonly continues: boolean;
}

const LEAVES_MAX = 9;

function leavesOf(part: Part): readonly Leaf[] {
  return 'parts' in part ? part.parts.flatMap(leavesOf) : [part];
}

export function programs(kinds: 'any' | 'fixed times'): fc.Arbitrary<Program> {
  const leaf = fc.record({
    kind: fc.constantFrom(...(kinds === 'any' ? [...TIMED, ...FIXED] : FIXED)),
    fails: fc.nat(3).map((lot) => lot === 3),
    isPatched: fc.nat(3).map((lot) => lot === 3),
    commits: fc.nat(3).map((lot) => lot === 3),
    isStamped: fc.boolean(),
    rank: fc.noBias(fc.nat(99)),
  });
  const group = (part: fc.Arbitrary<Part>): fc.Arbitrary<Part> =>
    fc.record({
      kind: fc.constantFrom(...COMBINATORS, 'sequence', 'helper', 'catch'),
      parts: fc.array(part, { minLength: 2, maxLength: 3 }),
    });
  const low = fc.oneof(leaf, group(leaf));
  // A shrunk value may share its objects, and leaves are told apart by identity.
  const whole = group(fc.oneof(low, group(low)))
    .filter((part) => leavesOf(part).length <= LEAVES_MAX)
    .map((part) => JSON.parse(JSON.stringify(part)) as Part);
  return fc.record({ part: whole, continues: fc.boolean() });
}

export interface Effects {
  apply(step: string): void;
  undo(step: string): void;
}

function callOf(
  flow: StrictFlow,
  name: string,
  fails: boolean,
  payload: unknown = {},
): Promise<string> {
  return flow.call(name, {
    url: `${SERVICE}/${fails ? 'refuse' : 'do'}`,
    payload,
    result: typed<string>(),
    compensate: { url: `${SERVICE}/undo` },
  });
}

export const CHILD = createWorkflow({
  name: 'child',
  input: typed<{ ms: number; fails: boolean; stamp: unknown }>(),
  retryInterval: '10s',
  async run(flow, { ms, fails }) {
    await flow.sleep('nap', ms);
    return await callOf(flow, 'pay', fails);
  },
});

export function compile({ part: program, continues }: Program, effects: Effects) {
  const leaves = leavesOf(program).toSorted((a, b) => a.rank - b.rank);
  const nameOf = (leaf: Leaf): string => `s${leaves.indexOf(leaf)}`;
  const msOf = (leaf: Leaf): number => HOUR_MS * 2 ** leaves.indexOf(leaf);

  /** `first`: what the first run has found. */
  async function run(flow: StrictFlow, first?: unknown): Promise<unknown> {
    const seen: string[] = [];
    // The signals come in the time of the first run.
    const kindOf = ({ kind }: Leaf) => (kind === 'wait' && first !== undefined ? 'deadline' : kind);
    const deadlines = new Map(
      leaves.flatMap((leaf) =>
        kindOf(leaf) === 'deadline' ? [[leaf, flow.sleep(nameOf(leaf), msOf(leaf))]] : [],
      ),
    );

    async function act(leaf: Leaf): Promise<unknown> {
      const { fails } = leaf;
      const [kind, name, ms] = [kindOf(leaf), nameOf(leaf), msOf(leaf)];
      if (leaf.isPatched && !flow.patched(name)) throw new Error(`the patch ${name} is false`);
      const stamp = leaf.isStamped ? { ms: flow.now().getTime(), lot: flow.random() } : undefined;
      const call = (step: string, isRefused: boolean) => callOf(flow, step, isRefused, stamp);
      if (kind === 'child') return await flow.executeChild(name, CHILD, { ms, fails, stamp });
      if (kind === 'timedWait') return await flow.waitFor('go', { key: name, timeout: ms });
      if (kind === 'wait') await flow.waitFor('go', { key: name });
      else await (deadlines.get(leaf) ?? flow.sleep(name, ms));
      const sleptMs = kind === 'wait' || kind === 'deadline' ? 0 : ms;
      if (stamp !== undefined && flow.now().getTime() < stamp.ms + sleptMs)
        throw new Error(`flow.now() is too early after ${name}`);
      if (kind === 'call') return await call(`${name}.a`, fails);
      if (kind === 'burst') {
        const ends = await Promise.allSettled([call(`${name}.a`, false), call(`${name}.b`, fails)]);
        return ends.map(({ status }) => status);
      }
      if (kind !== 'code') return fails ? Promise.reject(new FailureError(name)) : name;
      const code = ({ branchId }: { branchId: string }): string => {
        if (fails) throw new FailureError(name);
        effects.apply(branchId);
        return branchId;
      };
      return await flow.step(`${name}.a`, code, {
        compensate: ({ branchId }) => effects.undo(branchId),
      });
    }

    async function inTurn(parts: readonly Part[]): Promise<unknown[]> {
      const values: unknown[] = [];
      for (const part of parts) values.push(await evaluate(part));
      return values;
    }

    async function evaluate(part: Part): Promise<unknown> {
      if (!('parts' in part)) {
        const value = await act(part).finally(() => seen.push(nameOf(part)));
        if (part.commits) await flow.commit({ allBranches: true });
        return value;
      }
      const { kind, parts } = part;
      switch (kind) {
        case 'sequence':
          return await inTurn(parts);
        case 'catch':
          return await inTurn(parts).catch((error: unknown) =>
            error instanceof StepRefusedError ? error.step : 'caught',
          );
        case 'helper': {
          const started = inTurn(parts.slice(0, 1));
          return [await inTurn(parts.slice(1)), await started];
        }
        case 'allSettled':
          return (await Promise.allSettled(parts.map(evaluate))).map(({ status }) => status);
        case 'all':
          return await Promise.all(parts.map(evaluate));
        case 'any':
          return await Promise.any(parts.map(evaluate));
        case 'race':
          return await Promise.race(parts.map(evaluate));
      }
    }

    const found = { value: await evaluate(program), seen: [...seen], first };
    return continues && first === undefined
      ? await flow.continueAsNew(JSON.stringify(found), { allBranches: true })
      : found;
  }

  const signals = leaves.flatMap((leaf) =>
    leaf.kind === 'wait' ? [{ key: nameOf(leaf), atMs: msOf(leaf) }] : [],
  );
  return { run, signals };
}
