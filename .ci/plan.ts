// Turns the arguments of .ci/run into steps. Pure: the caller counts the commits.

import { FIXED_SEEDS } from './seeds.ts';
import type { Step } from './step.ts';
import type { Suite } from './suite.ts';
import { SUITES } from './suites.ts';

export const ALL_SUITES: readonly Suite[] = [...SUITES, ...FIXED_SEEDS];

const SLICE_COUNT = 10;

/** Two suites run at a time, so a suite that runs alone counts twice. */
export function slotSeconds(suites: readonly Suite[]): number {
  return suites.reduce((sum, { seconds, load }) => sum + (load === 'alone' ? 2 : 1) * seconds, 0);
}

/** Gives each suite, from the longest down, to the slice that is shortest so far. */
function sliced(suites: readonly Suite[]): readonly (readonly Suite[])[] {
  const slices = Array.from({ length: SLICE_COUNT }, (): Suite[] => []);
  for (const suite of suites.toSorted((a, b) => slotSeconds([b]) - slotSeconds([a])))
    slices.reduce((a, b) => (slotSeconds(b) < slotSeconds(a) ? b : a)).push(suite);
  return slices;
}

const FULL = ALL_SUITES.filter(({ releaseOnly }) => releaseOnly === undefined);

export const SLICES = sliced(FULL.filter(({ isCore }) => !isCore));

/** What a word on the command line can name, besides a suite. */
export const RUNS: ReadonlyMap<string, readonly Suite[]> = new Map([
  ['core', FULL.filter(({ isCore }) => isCore)],
  ...SLICES.map((suites, at) => [`slice-${at}`, suites] as const),
  ['full', FULL],
  ['release', ALL_SUITES.filter((suite) => !FULL.includes(suite))],
]);

/** Ten commits in a row run every slice. */
export function defaultRunOf(commitCount: number): readonly string[] {
  return ['core', `slice-${commitCount % SLICE_COUNT}`];
}

/** The static checks and the unit tests, which fail soonest. */
const FIRST = ALL_SUITES.slice(0, 1 + ALL_SUITES.findIndex(({ load }) => load === 'first'));

/** After the first ones, the longest go first, so that no core idles beside a long last one. */
export function suitesOf(words: readonly string[]): readonly Suite[] {
  const named = new Set(
    words.flatMap((word) => RUNS.get(word) ?? ALL_SUITES.filter(({ name }) => name === word)),
  );
  const isAlone = ({ load }: Suite): number => Number(load === 'alone');
  return [
    ...FIRST.filter((suite) => named.has(suite)),
    ...[...named]
      .filter((suite) => !FIRST.includes(suite))
      .toSorted((a, b) => isAlone(a) - isAlone(b) || b.seconds - a.seconds),
  ];
}

function withNodeSetups(suite: Step): Step {
  const { node, needs = [] } = suite;
  if (node === undefined) return suite;
  const precompile = node === 24 && needs.includes('build') ? ['precompile-24'] : [];
  return { ...suite, needs: [...needs, 'nodes', ...precompile] };
}

/** Downloads go first. Any other setup goes before the first suite that needs it. */
export function withSetups(suites: readonly Step[], setups: readonly Step[]): readonly Step[] {
  const afterItsNeeds = (step: Step): readonly Step[] => [
    ...setups.filter(({ name }) => step.needs?.includes(name)).flatMap(afterItsNeeds),
    step,
  ];
  const steps = suites.map(withNodeSetups).flatMap(afterItsNeeds);
  return [...new Set([...steps.filter(({ load }) => load === 'download'), ...steps])];
}

/** For a machine that makes no namespaces: the same steps, but those with ports run in turn. */
export function withoutNamespaces(steps: readonly Step[]): readonly Step[] {
  return steps.map((step) => ({ network: 'host', ...step }));
}
