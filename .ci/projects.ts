// How Vitest runs the files of a suite. This file has the projects that several suites share.

import { availableParallelism } from 'node:os';
import type { TestProjectInlineConfiguration } from 'vitest/config';

export type ProjectOptions = NonNullable<TestProjectInlineConfiguration['test']>;
export type Project = ProjectOptions & { readonly name: string };

/** Only for tests that hang: on a busy machine a test may take many times as long as on a quiet one. */
export const HANGS_AFTER_MS = 60_000;

/** For real nodes (test/support/node-settings.ts). */
export const LONG_TIMEOUTS = { ASSENT_TEST_TIMEOUTS: 'long' };

const TAGS = [
  { name: 'release', description: 'A slow variant, which only `.ci/run release` has.' },
];

/**
 * The tests of a worker share its modules: loading them again for each of some 200 files would take most
 * of the time. So a test must not leave anything behind in a module, and none of ours has to.
 */
export const SHARED_WORKERS: ProjectOptions = {
  // Otherwise a run of one file spends most of its time on transforming the server.
  experimental: { fsModuleCache: true },
  isolate: false,
  maxWorkers: Math.max(2, availableParallelism() - 1),
};

export const LIKE_UNIT_TESTS: ProjectOptions = {
  ...SHARED_WORKERS,
  setupFiles: ['test/support/property-seed.ts'],
};

/** Each file starts real nodes, so the files run in turn. */
export const REAL_NODES: ProjectOptions = { env: LONG_TIMEOUTS, fileParallelism: false };

export function timeouts(factor: number): ProjectOptions {
  return { testTimeout: factor * HANGS_AFTER_MS, hookTimeout: factor * HANGS_AFTER_MS };
}

export function polling(timeout: number, interval: number): ProjectOptions {
  return { expect: { poll: { timeout, interval } } };
}

/** The defaults are so generous that a slow machine fails no test. */
export function project(name: string, include: string[], options: ProjectOptions = {}): Project {
  return {
    include,
    tags: TAGS,
    ...timeouts(1),
    ...polling(HANGS_AFTER_MS / 2, 10),
    ...options,
    name,
  };
}

/** Files that take over about two seconds. */
const SLOW_FILES = ['test/unit/**/*.slow.test.ts'];
/** They run thousands of transactions in virtual time. */
const LONG_FILES = ['test/unit/**/*.long.test.ts'];
/** They try every combination, or many seeds, and take minutes. */
const FULL_FILES = ['test/unit/**/*.full.test.ts'];
/** They use real sockets, threads, processes or LevelDB. */
const ADAPTER_FILES = [
  'test/unit/**/*.adapter.test.ts',
  'test/unit/{cluster,features/discovery}/**/*.test.ts',
  'test/unit/server/{grpc,network,participants,peer}/**/*.test.ts',
];

export const UNIT = project('unit', ['test/unit/**/*.test.ts'], {
  ...LIKE_UNIT_TESTS,
  exclude: [...SLOW_FILES, ...LONG_FILES, ...FULL_FILES, ...ADAPTER_FILES],
});
export const SLOW = project('slow', SLOW_FILES, LIKE_UNIT_TESTS);
export const LONG = project('long', LONG_FILES, LIKE_UNIT_TESTS);
export const EXPLORATIONS = project('explorations', FULL_FILES, LIKE_UNIT_TESTS);
export const ADAPTERS = project('adapters', ADAPTER_FILES, {
  ...LIKE_UNIT_TESTS,
  exclude: FULL_FILES,
});

export const SIMULATION = project('simulation', ['test/simulation/**/*.test.ts'], {
  maxWorkers: 2,
  // In CI, other tests go first on the same cores, and a test has hundreds of seeds.
  testTimeout: 30 * HANGS_AFTER_MS,
});

export const INTEGRATION = project(
  'integration',
  ['test/cluster/integration/**/*.test.ts'],
  REAL_NODES,
);

export const CHAOS = project('chaos', ['test/cluster/chaos/**/*.test.ts'], {
  fileParallelism: false,
  testTimeout: 5 * HANGS_AFTER_MS,
});

export const DATABASES = project('databases', ['test/sdk/databases/**/*.test.ts'], {
  ...REAL_NODES,
  ...timeouts(3),
});

/** A case has its own timeout. */
export const CONFORMANCE: Project = {
  include: ['test/sdk/conformance/*.test.ts'],
  tags: TAGS,
  ...REAL_NODES,
  ...timeouts(10),
  maxConcurrency: 4,
  name: 'conformance',
};

export const DEPLOY = project('deploy', ['test/deploy/**/*.test.ts'], {
  ...REAL_NODES,
  ...timeouts(3),
  exclude: ['test/deploy/{alert-drills,docs-site,end-to-end}/**'],
});
