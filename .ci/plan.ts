// Turns the arguments of .ci/run into steps. Pure: neither the commit nor the machine selects a suite.

import { FIXED_SEEDS } from './seeds.ts';
import type { Step } from './step.ts';
import type { Suite } from './suite.ts';
import { SUITES } from './suites.ts';

export const ALL_SUITES: readonly Suite[] = [...SUITES, ...FIXED_SEEDS];

function smokeTestOf(suite: Suite): readonly Step[] {
  if (suite.isRequired || suite.coveredBy !== undefined) return [];
  const name = `smoke-${suite.name}`;
  return [{ ...suite, name, tag: 'smoke', isRequired: true, load: undefined, ...suite.smoke }];
}

export const DEFAULT_RUN: readonly Step[] = [
  ...ALL_SUITES.filter(({ isRequired }) => isRequired),
  ...ALL_SUITES.flatMap(smokeTestOf),
];

/** After the required ones, the longest go first, so that no core idles beside a long last one. */
function ordered(suites: readonly Suite[]): readonly Suite[] {
  const isAlone = ({ load }: Suite): number => Number(load === 'alone');
  return [
    ...suites.filter(({ isRequired }) => isRequired),
    ...suites
      .filter(({ isRequired }) => !isRequired)
      .toSorted((a, b) => isAlone(a) - isAlone(b) || b.seconds - a.seconds),
  ];
}

/** Empty if the word is no run, lane or suite. */
export function suitesOf(word: string): readonly Step[] {
  const suites = ALL_SUITES.filter(({ name, lane, isForRelease }) =>
    [name, lane, isForRelease ? 'release' : 'full'].includes(word),
  );
  return suites.length > 0 ? ordered(suites) : DEFAULT_RUN.filter(({ name }) => name === word);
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
