// Generates programs with a commit, a sleep or a continue-as-new in every position after a payout,
// ends each at every step, and judges the calls by a model of the manual's rule.

import { expect } from 'vitest';
import {
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { problemsOf } from './endings.ts';
import { bank, PIVOT } from './payouts.ts';
import { S } from './world.ts';

const OPS = ['pay', 'book', 'commit', 'sleep', 'continue'] as const;
type Op = (typeof OPS)[number];

const OWN = ['cancel', 'abort', 'timeout'] as const;
const OF_PARENT = ["parent's cancel", "parent's timeout", "parent's failure"] as const;

export interface Story {
  readonly program: readonly Op[];
  /** The step that is under way when the ending comes. */
  readonly during: number;
  readonly ending: (typeof OWN)[number] | (typeof OF_PARENT)[number];
  readonly title: string;
}

function tails(length: number): readonly (readonly Op[])[] {
  return length === 0 ? [[]] : tails(length - 1).flatMap((tail) => OPS.map((op) => [...tail, op]));
}

/** `length` steps follow the first payout. */
export function storiesOf(length: number): readonly Story[] {
  return tails(length).flatMap((tail) => {
    const program: readonly Op[] = ['pay', ...tail];
    return program.flatMap((op, during) =>
      op === 'commit' || op === 'continue'
        ? []
        : [...OWN, ...OF_PARENT].map((ending) => {
            const steps = program.map((one, at) => (at === during ? `[${one}]` : one));
            return { program, during, ending, title: `${ending} in ${steps.join(' ')}` };
          }),
    );
  });
}

/** The position at which the program stops, or its length if it returns first. */
function stopOf({ program, during, ending }: Story): number {
  const isDeliberate = ending.endsWith('cancel') || ending === 'abort';
  let [isCommitted, hasSlept] = [false, false];
  for (const [at, op] of program.entries()) {
    const stops = {
      pay: at > during && (isCommitted || (isDeliberate && hasSlept)),
      sleep: at >= during && isCommitted,
      continue: at > during,
      book: false,
      commit: false,
    };
    if (stops[op]) return at;
    isCommitted = op === 'pay' ? false : isCommitted || op === 'commit' || op === 'continue';
    hasSlept = op === 'pay' ? false : hasSlept || op === 'sleep';
  }
  return program.length;
}

async function follow(flow: StrictFlow, { program, during }: Story, from: number) {
  for (const [at, op] of program.entries()) {
    const name = `${op}-${at}`;
    if (at < from) continue;
    if (op === 'pay') await flow.call(name, { ...PIVOT, url: `${S}/${name}` });
    if (op === 'book') await flow.call(name, { url: `${S}/${name}`, compensate: false });
    if (op === 'commit') await flow.commit();
    if (op === 'sleep') await flow.sleep(name, at === during ? '3h' : '2m');
    if (op === 'continue') await flow.continueAsNew(at + 1);
  }
}

function workflowsOf(story: Story) {
  const timeout = (ending: Story['ending']) =>
    story.ending === ending && { timeout: '1h' as const };
  const input = typed<unknown>();
  const payer = createWorkflow({
    name: 'payer',
    input,
    ...timeout('timeout'),
    run: (flow, from) => follow(flow, story, Number(from)),
  });
  const parent = createWorkflow({
    name: 'parent',
    input,
    ...timeout("parent's timeout"),
    async run(flow) {
      const child = flow.executeChild('c', payer, 0);
      if (story.ending !== "parent's failure") {
        await child;
        return;
      }
      await Promise.race([child, flow.sleep('limit', '1h')]);
      throw new FailureError('too slow');
    },
  });
  return story.ending.startsWith('parent') ? ([parent, payer] as const) : ([payer] as const);
}

export async function checkStory(story: Story): Promise<void> {
  const { program, during, ending } = story;
  const at = await bank();
  const held = `/${program[during]}-${during}`;
  at.respond(504, held);
  const [root, ...children] = workflowsOf(story);
  const handle = await at.start(root, ...children);
  await at.cluster.skip('61m');
  if (ending.endsWith('cancel')) await at.cluster.run(handle.cancel());
  if (ending === 'abort') await at.operator.repair('g', 'abort');
  await at.cluster.skip('1m');
  at.respond(200, held);
  const { status } = await at.cluster.ended('g');

  const stop = stopOf(story);
  const calls = program.flatMap((op, step) =>
    op === 'pay' || op === 'book' ? [{ step, path: `/${op}-${step}` }] : [],
  );
  const succeeds = stop === program.length && ending !== "parent's failure";
  expect({
    called: calls.filter(({ path }) => at.count(path) > 0),
    status,
    isListed: (await problemsOf(at)).some(({ kind }) => kind === 'workflow_interrupted'),
    errors: at.errors,
  }).toEqual({
    called: calls.filter(({ step }) => step < stop),
    status: succeeds ? 'succeed' : 'failed',
    isListed: !succeeds && !ending.endsWith('cancel'),
    errors: [],
  });
}
