// The list of suites. CI's runs and Vitest's projects both derive from it, and seeds.ts adds a suite
// for each level of the simulator. plan.ts divides the suites outside the core into slices.

import { previousRelease } from '../test/support/releases.ts';
import { CORE, JAVA, PYTHON, UNDER_LOAD } from './core.ts';
import {
  ADAPTERS,
  CHAOS,
  DATABASES,
  DEPLOY,
  EXPLORATIONS,
  HANGS_AFTER_MS,
  LIKE_UNIT_TESTS,
  LONG,
  LONG_TIMEOUTS,
  type Project,
  polling,
  REAL_NODES,
  SIMULATION,
  SLOW,
  timeouts,
  UNIT,
} from './projects.ts';
import { conformance, deploy, inFolder, integration, type More, type Suite } from './suite.ts';

export const SIMULATED = { load: 'busy', network: 'noPorts' } as const;

/** A suite, and its tests with the tag `release` as another one. */
function withReleasePart(suite: Suite, seconds: number): readonly Suite[] {
  const releaseOnly = `It repeats ${suite.name} with further versions, systems or stores, and fits no slice.`;
  return [suite, { ...suite, name: `${suite.name}-release`, seconds, tag: 'release', releaseOnly }];
}

/** The tests of real processes under faults take both cores, and would not fit one slice together. */
function chaos(name: string, seconds: number, files: string): Suite {
  return {
    name: `chaos-${name}`,
    seconds,
    projects: [CHAOS],
    files: files.split(' ').map((file) => `test/cluster/chaos/${file}.test.ts`),
    needs: ['build', 'debian'],
    node: 24,
    load: 'alone',
  };
}

function unitTestsOn(node: 24 | 26, projects: readonly Project[]): More {
  return { projects, env: { PROPERTY_SEED: String(node) }, needs: ['build'], node };
}

export const SUITES: readonly Suite[] = [
  ...CORE.map((suite) => ({ ...suite, isCore: true })),
  {
    name: 'adapters',
    seconds: 320,
    projects: [ADAPTERS],
    needs: ['build', 'debian'],
  },
  {
    name: 'blocks',
    seconds: 70,
    projects: [DEPLOY],
    files: ['test/deploy/docs-blocks/'],
    needs: [
      'build',
      'debian',
      'helm',
      'orm-packages',
      'host-packages',
      'go-drivers',
      'java-libraries',
      'python-packages',
    ],
  },
  {
    ...inFolder('host', 'test/sdk/host-application/'),
    seconds: 30,
    needs: ['build', 'debian', 'host-packages'],
  },
  ...Object.entries({ typescript: {}, go: {}, java: JAVA, python: PYTHON }).map(
    ([sdk, more]): Suite => ({
      ...conformance(`orders-${sdk}`, 200, 'sdk', more),
      testNames: ['orders: '],
      env: { CONFORMANCE_SDK: sdk, CONFORMANCE_EVENTS: '4', CONFORMANCE_PATIENCE_MS: '1200000' },
    }),
  ),
  ...Object.entries({ typescript: {}, go: {}, java: JAVA, python: PYTHON }).map(
    ([sdk, { needs = ['build', 'debian', 'go-drivers'] }]: [string, More]): Suite =>
      conformance(`dtm-with-${sdk}`, 60, 'dtm', {
        env: { CONFORMANCE_SDK: sdk },
        needs: [...needs, 'dtm'],
      }),
  ),
  conformance('conformance-bugs', 90, 'bugs', {}),
  conformance('conformance-java-bugs', 40, 'bugs', { ...JAVA }),
  conformance('conformance-python-bugs', 25, 'bugs', {
    ...PYTHON,
  }),
  {
    name: 'python-sdk',
    seconds: 450,
    command: 'npm run --silent test:python-sdk',
    needs: ['build', 'debian', 'python-packages'],
    env: LONG_TIMEOUTS,
    network: 'host',
  },
  {
    name: 'java-sdk',
    seconds: 490,
    command: 'npm run --silent test:java-sdk',
    needs: ['build', 'debian', 'database-servers'],
    env: LONG_TIMEOUTS,
    network: 'host',
  },
  {
    name: 'go-sdk',
    seconds: 600,
    command: 'npm run --silent test:go-sdk',
    needs: ['build', 'debian', 'database-servers', 'dtm'],
    env: LONG_TIMEOUTS,
    network: 'host',
  },
  {
    // The guides and examples of the previous release on today's SDKs, after the changelog's steps.
    name: 'released-programs',
    seconds: 450,
    command: [
      'npx vitest run --project integration --project deploy test/cluster/integration/client/examples.test.ts test/deploy/docs-blocks/',
      'npm run --silent test:go-sdk',
      'npm run --silent test:java-sdk',
      'npm run --silent test:python-sdk',
    ].join(' && '),
    env: { ...LONG_TIMEOUTS, ASSENT_RELEASE: previousRelease() },
    needs: [
      'build',
      'debian',
      'database-servers',
      'helm',
      'host-packages',
      'orm-packages',
      'dtm',
      'go-drivers',
      'go-wallet',
      'java-libraries',
      'python-packages',
    ],
    network: 'host',
  },
  {
    // go-zero takes minutes to build.
    name: 'go-frameworks',
    seconds: 240,
    command: 'node --import tsx test/sdk/interop/go-frameworks.ts',
    needs: ['build', 'debian', 'go-framework-modules'],
    env: LONG_TIMEOUTS,
  },
  {
    ...inFolder('console', 'test/cluster/console/', {
      ...REAL_NODES,
      ...polling(HANGS_AFTER_MS / 2, 100),
      testTimeout: 3 * HANGS_AFTER_MS,
      // One worker keeps one cluster and one browser for all files.
      isolate: false,
      sequence: { groupOrder: 3 },
    }),
    seconds: 300,
    needs: ['build', 'debian'],
    node: 24,
  },
  integration('storage', 220, 'storage/', {
    node: 24,
  }),
  integration('members', 200, 'members/', {
    load: 'waiting',
    node: 24,
  }),
  integration('access', 50, 'access/'),
  // The burst of 3,000 sagas times out unless it has the cores to itself.
  integration('runtime', 90, 'runtime/', {
    load: 'alone',
  }),
  integration('changes-under-load', 200, 'upgrades/changes-under-load', {
    ...UNDER_LOAD,
  }),
  integration('test-kit', 80, 'test-kit/'),
  {
    name: 'long',
    seconds: 130,
    projects: [LONG],
    network: 'noPorts',
  },
  {
    name: 'explorations',
    seconds: 150,
    projects: [EXPLORATIONS],
    needs: ['build'],
  },
  {
    ...inFolder('marketplace', 'test/sdk/marketplace/', {
      ...REAL_NODES,
      testTimeout: 10 * HANGS_AFTER_MS,
    }),
    seconds: 330,
    needs: ['build', 'debian', 'orm-packages', 'go-wallet', 'python-packages'],
  },
  {
    ...inFolder('cross-language', 'test/sdk/cross-language/', {
      env: LONG_TIMEOUTS,
      testTimeout: 10 * HANGS_AFTER_MS,
    }),
    seconds: 400,
    needs: ['build', 'debian', 'database-servers', 'go-wallet', 'python-packages'],
    network: 'host',
  },
  integration('manual', 150, 'manual/', {
    load: 'waiting',
    node: 24,
  }),
  {
    ...inFolder('site', 'test/deploy/docs-site/'),
    seconds: 30,
    needs: ['debian', 'site-build'],
  },
  {
    ...inFolder('fuzz', 'test/cluster/fuzz/', { ...LIKE_UNIT_TESTS, ...timeouts(10) }),
    seconds: 90,
    needs: ['build', 'go-peers'],
  },
  {
    name: 'simulator',
    seconds: 300,
    projects: [SIMULATION],
    files: [
      'test/simulation/simulator.test.ts',
      'test/simulation/guards.test.ts',
      'test/simulation/random-tests.test.ts',
    ],
    node: 24,
    load: 'busy',
  },
  {
    name: 'mutants',
    seconds: 650,
    projects: [SIMULATION],
    files: ['test/simulation/mutants.test.ts'],
    ...SIMULATED,
  },
  chaos('faults', 350, 'full-disk kernel killing short-run storage'),
  chaos('payments', 350, 'late-payments payments payments-restore payouts workflows'),
  {
    // Too short to judge trends. It keeps every fault, chore and audit of the long run working.
    name: 'soak',
    seconds: 400,
    command: 'npm run --silent soak -- --minutes 4',
  },
  {
    name: 'grpc-go',
    seconds: 90,
    command: 'node --import tsx test/sdk/interop/grpc-go.ts',
    needs: ['build', 'go-peers'],
  },
  {
    name: 'signatures',
    seconds: 90,
    command: 'node --import tsx test/sdk/interop/signatures.ts',
    network: 'host',
    needs: ['build', 'debian'],
  },
  deploy('monitoring', 150, 'monitoring/', { load: 'waiting' }),
  deploy('integrations', 420, 'features/', { network: 'host' }),
  ...withReleasePart(deploy('packages', 700, 'package/ container/', { network: 'host' }), 900),
  deploy('frameworks', 600, 'frameworks/', { network: 'host' }),
  deploy('chart', 90, 'helm-chart/'),
  {
    ...inFolder('drills', 'test/deploy/alert-drills/', {
      ...polling(2 * HANGS_AFTER_MS, 250),
      testTimeout: 5 * HANGS_AFTER_MS,
      // Drills mostly wait, so all files run at once, and after other projects.
      maxWorkers: 6,
      sequence: { groupOrder: 1 },
    }),
    seconds: 300,
    needs: ['build', 'debian'],
    load: 'alone',
  },
  {
    name: 'hostile',
    seconds: 400,
    command: 'node --import tsx test/cluster/hostile-requests/run.ts',
    releaseOnly: 'It judges latencies, which a busy host can spoil.',
    needs: ['build'],
    load: 'alone',
  },
  { ...unitTestsOn(24, [UNIT, ADAPTERS]), name: 'node-24', seconds: 450 },
  { ...unitTestsOn(24, [SLOW, LONG, EXPLORATIONS]), name: 'node-24-slow', seconds: 550 },
  {
    ...unitTestsOn(26, [UNIT, SLOW, LONG, ADAPTERS, EXPLORATIONS]),
    name: 'node-26',
    seconds: 1_000,
    releaseOnly: 'It repeats the two suites of Node 24, and the slices have no room for that.',
  },
  {
    name: 'interop',
    seconds: 400,
    command: 'node --import tsx test/sdk/interop/run.ts --check',
    needs: ['build', 'debian', 'go-peers'],
    network: 'host',
  },
  ...withReleasePart(
    {
      ...inFolder('dtm-migration', 'test/cluster/dtm-migration/', {
        ...REAL_NODES,
        testTimeout: 10 * HANGS_AFTER_MS,
      }),
      seconds: 250,
      needs: ['build', 'debian', 'dtm'],
    },
    350,
  ),
  {
    name: 'databases-variants',
    seconds: 130,
    projects: [DATABASES],
    files: [
      'test/sdk/databases/msg-check-back.test.ts',
      'test/sdk/databases/xa-coordinator-kill.test.ts',
    ],
    needs: ['build', 'debian', 'database-servers'],
  },
  integration('recorded-variants', 200, 'upgrades/upgrade', {
    node: 24,
  }),
  integration('upgrade-with-workflows', 300, 'upgrades/upgrade-with-workflows', {
    needs: ['build', 'previous-release'],
    node: 24,
  }),
  {
    name: 'fresh-seeds',
    releaseOnly: 'The bug that a new seed finds may be older than the commit.',
    seconds: 110,
    command: 'node --import tsx test/simulation/fresh.ts --seconds 90',
    node: 24,
    ...SIMULATED,
  },
  {
    ...inFolder('lab', 'test/deploy/end-to-end/', {
      ...polling(5 * HANGS_AFTER_MS, 1_000),
      ...timeouts(15),
      // Its scenarios mostly wait.
      maxWorkers: 2,
      sequence: { groupOrder: 2 },
    }),
    seconds: 1_500,
    needs: ['build', 'lab-images'],
    network: 'host',
    releaseOnly: 'It takes both cores for 25 minutes, and needs Linux 6.6.',
    // Its clusters take both cores, and a suite beside it times out.
    load: 'alone',
  },
];
