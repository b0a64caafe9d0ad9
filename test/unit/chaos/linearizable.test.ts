// The checker of the chaos runs must accept what a single server can answer, and nothing else.

import { describe, expect, it } from 'vitest';
import { unexplained } from '../../cluster/chaos/history/linearizable.ts';
import type {
  Operation,
  Outcome,
  Plan,
  Request,
  State,
} from '../../cluster/chaos/history/model.ts';
import { ABSENT, carryOut, stepByItself } from '../../cluster/chaos/history/model.ts';
import { Prng } from '../../simulation/prng.ts';

const SAGA: Plan = { type: 'saga', isRefused: false };
const REFUSED_SAGA: Plan = { type: 'saga', isRefused: true };
const TCC: Plan = { type: 'tcc', atTimeout: 'never' };
const SHORT_TCC: Plan = { type: 'tcc', atTimeout: 'rollBack' };
const MSG: Plan = { type: 'msg', atTimeout: 'deliver' };

/** Reads "0-1 register:a ok, 2-3 query prepared:a": when it was sent and answered, what was asked, the answer. */
function parse(text: string): Operation[] {
  return text.split(', ').map((part) => {
    const [sent, answered, asked = '', got = ''] = part.split(/[- ]/);
    const [kind, branch] = asked.split(':');
    const [word, ...more] = got.split(':');
    const outcome =
      kind === 'query'
        ? { kind: 'seen', state: { status: word, branches: more } }
        : { kind: word, status: more[0] };
    const times = { sentMs: Number(sent), answeredMs: Number(answered) };
    return {
      request: { kind, branch } as Request,
      outcome: outcome as Outcome,
      machine: 'A',
      ...times,
    };
  });
}

const check = (plan: Plan, operations: Operation[]) => unexplained({ gid: 'g', plan, operations });

// biome-ignore format: one history in each line
const GOOD: readonly (readonly [string, Plan, string])[] = [
  ['a saga that runs to its end', SAGA, '0-1 submit ok, 2-3 query submitted, 4-5 query succeed, 6-7 submit ok'],
  ['a read that overtakes a write under way', SAGA, '0-9 submit ok, 1-2 query absent, 3-4 query succeed'],
  ['an unknown request that never takes effect', SAGA, '0-1 submit unknown, 2-3 query absent'],
  ['an unknown request that takes effect after its answer', SAGA, '0-1 submit unknown, 2-3 query absent, 4-5 query succeed'],
  ['a saga that succeeds after its wait has ended with 409', SAGA, '0-1 submitAndWait conflict, 2-3 query succeed'],
  ['a read in the middle of a wait', SAGA, '0-9 submitAndWait ok, 2-3 query submitted'],
  ['a saga that is rolled back', REFUSED_SAGA, '0-1 submit ok, 2-3 submit conflict:aborting, 4-5 query failed'],
  ['a race that the later request wins', TCC, '0-1 prepare ok, 2-5 submit conflict:aborting, 3-6 abort ok, 7-8 abort ok'],
  ['a refusal that an unknown request explains', TCC, '0-1 prepare ok, 2-3 abort unknown, 4-5 submit conflict:failed'],
  ['unknown requests that take effect in reverse order', TCC, '0-1 abort unknown, 2-3 prepare unknown, 4-5 query failed'],
  ['a timeout that wins', SHORT_TCC, '0-1 prepare ok, 2-3 submit conflict:failed'],
  ['a check-back that wins', MSG, '0-1 prepare ok, 2-3 abort conflict:succeed'],
  ['a branch that is registered twice', TCC, '0-1 prepare ok, 2-3 register:a ok, 4-5 register:a ok, 6-7 query prepared:a'],
  ['an abort that comes before the prepare', TCC, '0-3 prepare ok, 1-2 abort noSuchGid, 4-5 query prepared'],
];

// biome-ignore format: one history in each line
const BAD: typeof GOOD = [
  ['a confirmed write that is lost', SAGA, '0-1 submit ok, 2-3 query absent'],
  ['a stale read', TCC, '0-1 prepare ok, 2-3 submit ok, 4-5 query prepared'],
  ['reads that go backwards', SAGA, '0-1 submit unknown, 2-3 query succeed, 4-5 query submitted'],
  ['an unknown write that is seen and then lost', SAGA, '0-1 submit unknown, 2-3 query submitted, 4-5 query absent'],
  ['an effect before its request was sent', SAGA, '2-3 submit unknown, 0-1 query succeed'],
  ['an effect although nothing was done', SAGA, '0-1 submit nothingDone, 2-3 query succeed'],
  ['a submit and an abort that both win', TCC, '0-1 prepare ok, 2-5 submit ok, 3-6 abort ok'],
  ['a submit and an abort that both lose', TCC, '0-1 prepare ok, 3-6 abort conflict, 2-5 submit conflict'],
  ['a decision that changes', TCC, '0-1 prepare ok, 2-3 submit unknown, 2-3 abort unknown, 4-5 query failed, 6-7 query succeed'],
  ['a timeout after the submit', SHORT_TCC, '0-1 prepare ok, 2-3 submit ok, 4-5 query failed'],
  ['a rollback without a reason', TCC, '0-1 prepare ok, 2-3 query aborting'],
  ['a message that is dropped against its check-back', MSG, '0-1 prepare ok, 2-3 query failed'],
  ['a message that is sent after its abort', MSG, '0-1 prepare ok, 2-3 abort ok, 4-5 query succeed'],
  ['a branch that is lost', TCC, '0-1 prepare ok, 2-3 register:a ok, 4-5 query prepared'],
  ['a branch after the decision', TCC, '0-1 prepare ok, 2-3 submit ok, 4-5 register:a ok'],
  ['a wait that reports success too early', SAGA, '0-1 submitAndWait ok, 2-3 query submitted'],
  ['a 409 about a saga that does not exist', SAGA, '0-1 submitAndWait conflict, 2-3 query absent'],
  ['a 409 for the repetition of a success', SAGA, '0-1 submitAndWait ok, 2-3 submitAndWait conflict'],
  ['the success of a saga that was refused', REFUSED_SAGA, '0-1 submitAndWait ok'],
  ['a refusal that names an old status', TCC, '0-1 submit ok, 2-3 query succeed, 4-5 abort conflict:submitted'],
  ['an answer that nobody may get', SAGA, '0-1 submit wrong'],
];

/** Tries every order, without any of the checker's short cuts. */
function hasAnOrder(plan: Plan, state: State, left: readonly Operation[]): boolean {
  const known = left.filter(({ outcome }) => outcome.kind !== 'unknown');
  if (known.length === 0) return true;
  const later = stepByItself(plan, state);
  if (later !== undefined && hasAnOrder(plan, later, left)) return true;
  return left.some((next) => {
    if (known.some(({ answeredMs }) => answeredMs < next.sentMs)) return false;
    const step = carryOut(plan, state, next.request);
    const fits =
      !known.includes(next) || JSON.stringify(step.outcome) === JSON.stringify(next.outcome);
    const rest = left.filter((other) => other !== next);
    return fits && hasAnOrder(plan, step.state, rest);
  });
}

/** The answers of a server that now and then falls back to an earlier state. */
function forgetfulHistory(plan: Plan, random: Prng): Operation[] {
  const states = [ABSENT];
  return Array.from({ length: 6 }, (_, at) => {
    const kind = random.pick(['prepare', 'submit', 'abort', 'query', 'register'] as const);
    const request = { kind, branch: random.pick(['a', 'b']) };
    const step = carryOut(plan, random.chance(0.4) ? random.pick(states) : states.at(-1)!, request);
    states.push(random.pick([step.state, stepByItself(plan, step.state) ?? step.state]));
    const outcome: Outcome = random.chance(0.2) ? { kind: 'unknown', why: '' } : step.outcome;
    return {
      request,
      outcome,
      machine: 'A',
      sentMs: at - random.int(2),
      answeredMs: at + random.int(2),
    };
  });
}

describe('the checker of histories', () => {
  it.each(GOOD)('accepts %s', (_, plan, text) => {
    expect(check(plan, parse(text))).toBeUndefined();
  });

  it.each(BAD)('rejects %s, and names the operation', (_, plan, text) => {
    const operations = parse(text);
    expect(check(plan, operations)).toBe(operations.at(-1));
  });

  it('comes to an end with hundreds of unknown requests', () => {
    const unknown = '0-1 prepare unknown, 0-1 submit unknown, 0-1 abort unknown, '.repeat(100);
    expect(check(TCC, parse(`${unknown}2-3 query failed, 4-5 query succeed`))).toBeDefined();
  });

  it('agrees with a search through all orders on random histories', () => {
    const random = new Prng('histories');
    const verdicts = Array.from({ length: 500 }, () => {
      const plan = random.pick([TCC, SHORT_TCC, MSG]);
      const operations = forgetfulHistory(plan, random);
      const isGood = hasAnOrder(plan, ABSENT, operations);
      expect(check(plan, operations) === undefined, JSON.stringify(operations)).toBe(isGood);
      return isGood;
    });
    expect(verdicts.filter((isGood) => isGood).length).toBeGreaterThan(50);
    expect(verdicts.filter((isGood) => !isGood).length).toBeGreaterThan(50);
  });
});
