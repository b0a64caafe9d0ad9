// The list of suites. CI's runs and Vitest's projects both derive from it, and seeds.ts adds a suite
// for each level of the simulator. The default run has the required suites, and a smoke test of the others.

import { previousRelease } from '../test/support/releases.ts';
import {
  ADAPTERS,
  DATABASES,
  EXPLORATIONS,
  HANGS_AFTER_MS,
  LIKE_UNIT_TESTS,
  LONG,
  LONG_TIMEOUTS,
  polling,
  REAL_NODES,
  SHARED_WORKERS,
  SIMULATION,
  SLOW,
  timeouts,
  UNIT,
} from './projects.ts';
import { JAVA, PYTHON, REQUIRED, UNDER_LOAD } from './required.ts';
import { conformance, deploy, inFolder, integration, type More, type Suite } from './suite.ts';

export const SIMULATED = { load: 'busy', network: 'noPorts', coveredBy: 'sample-seeds' } as const;

/** A suite, and its tests with the tag `release` as another one. */
function withReleasePart(suite: Suite, seconds: number): readonly Suite[] {
  const part = { name: `${suite.name}-release`, coveredBy: `smoke-${suite.name}`, seconds };
  return [suite, { ...suite, ...part, tag: 'release', isForRelease: true }];
}

export const SUITES: readonly Suite[] = [
  ...REQUIRED.map((suite) => ({ ...suite, isRequired: true })),
  integration('protocol', 110, 'protocol/', { load: 'waiting' }),
  integration('client', 110, 'client/', {
    needs: ['build', 'debian'],
  }),
  ...Object.entries({ typescript: {}, go: {}, java: JAVA, python: PYTHON }).map(
    ([sdk, more]): Suite => ({
      ...conformance(`orders-${sdk}`, 200, 'sdk', more),
      testName: 'orders: ',
      env: { CONFORMANCE_SDK: sdk, CONFORMANCE_EVENTS: '4', CONFORMANCE_PATIENCE_MS: '1200000' },
      coveredBy: sdk === 'typescript' ? 'conformance' : `conformance-${sdk}`,
    }),
  ),
  ...Object.entries({ typescript: {}, go: {}, java: JAVA, python: PYTHON }).map(
    ([sdk, { needs = ['build', 'debian', 'go-drivers'] }]: [string, More]): Suite =>
      conformance(`dtm-with-${sdk}`, 60, 'dtm', {
        env: { CONFORMANCE_SDK: sdk },
        needs: [...needs, 'dtm'],
        coveredBy: 'smoke-dtm-migration',
      }),
  ),
  conformance('conformance-bugs', 90, 'bugs', { coveredBy: 'conformance' }),
  conformance('conformance-java-bugs', 40, 'bugs', { ...JAVA, coveredBy: 'conformance-java' }),
  conformance('conformance-python-bugs', 25, 'bugs', {
    ...PYTHON,
    coveredBy: 'conformance-python',
  }),
  {
    name: 'python-sdk',
    lane: 'system',
    seconds: 240,
    command: 'npm run --silent test:python-sdk',
    needs: ['build', 'debian', 'python-packages'],
    env: LONG_TIMEOUTS,
    network: 'host',
    smoke: {
      command: `npm run --silent test:python-sdk -- -q -k 'not MARIADB and (test_host or test_kit or test_sessions or test_starts or test_unpatched or test_workflow or test_worker or test_guide)'`,
      prints: /\d+ passed/,
      env: { ...LONG_TIMEOUTS, ASSENT_HOST_ROUNDS: '1' },
    },
  },
  {
    name: 'java-sdk',
    lane: 'system',
    seconds: 300,
    command: 'npm run --silent test:java-sdk',
    needs: ['build', 'debian', 'database-servers'],
    env: LONG_TIMEOUTS,
    network: 'host',
    smoke: {
      command: 'npm run --silent test:java-sdk -- --short',
      needs: ['build', 'debian', 'java-libraries'],
    },
  },
  {
    name: 'go-sdk',
    lane: 'system',
    seconds: 300,
    command: 'npm run --silent test:go-sdk',
    needs: ['build', 'debian', 'database-servers', 'dtm'],
    env: LONG_TIMEOUTS,
    network: 'host',
    coveredBy: 'go-test',
  },
  {
    // The guides, examples and host applications of the previous release, unchanged, on today's SDKs.
    name: 'released-programs',
    lane: 'system',
    seconds: 600,
    command: [
      'npx vitest run --project host --project integration --project deploy test/sdk/host-application/host.test.ts test/cluster/integration/client/examples.test.ts test/deploy/docs-blocks/',
      'npm run --silent test:go-sdk',
      'npm run --silent test:java-sdk',
      `npm run --silent test:python-sdk -- -k 'test_host or test_readme or test_guide'`,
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
    coveredBy: 'host',
  },
  {
    // go-zero takes minutes to build.
    name: 'go-frameworks',
    lane: 'system',
    seconds: 240,
    command: 'node --import tsx test/sdk/interop/go-frameworks.ts',
    needs: ['build', 'debian', 'go-framework-modules'],
    env: LONG_TIMEOUTS,
    coveredBy: 'go-test',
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
    lane: 'cluster',
    seconds: 300,
    needs: ['build', 'debian'],
    node: 24,
  },
  integration('storage', 220, 'storage/', {
    node: 24,
  }),
  integration('members', 110, 'members/', {
    load: 'waiting',
    node: 24,
  }),
  integration('access', 50, 'access/'),
  integration('operations', 90, 'operations/ features/jobs/'),
  integration(
    'features',
    50,
    'features/discovery/ features/archive/archive features/archive/encryption features/tracing/tracing features/webhooks/webhooks',
  ),
  // The burst of 3,000 sagas times out unless it has the cores to itself.
  integration('runtime', 90, 'runtime/', {
    load: 'alone',
  }),
  integration('changes-under-load', 200, 'upgrades/changes-under-load', {
    ...UNDER_LOAD,
    coveredBy: 'rolling-upgrade',
  }),
  integration('test-kit', 80, 'test-kit/'),
  {
    name: 'long',
    lane: 'quick',
    seconds: 130,
    projects: [LONG],
    network: 'noPorts',
    coveredBy: 'slow',
  },
  {
    name: 'explorations',
    lane: 'quick',
    seconds: 150,
    projects: [EXPLORATIONS],
    needs: ['build'],
    coveredBy: 'smoke-test-kit',
  },
  {
    ...inFolder('providers', 'test/sdk/payment-providers/'),
    lane: 'system',
    seconds: 60,
    needs: ['payment-servers'],
  },
  {
    ...inFolder('marketplace', 'test/sdk/marketplace/', {
      ...REAL_NODES,
      testTimeout: 10 * HANGS_AFTER_MS,
    }),
    lane: 'system',
    seconds: 330,
    smoke: { env: { ASSENT_MARKETPLACE_ROUNDS: '1' } },
    needs: ['build', 'debian', 'orm-packages', 'go-wallet', 'python-packages'],
  },
  {
    ...inFolder('cross-language', 'test/sdk/cross-language/', {
      env: LONG_TIMEOUTS,
      testTimeout: 10 * HANGS_AFTER_MS,
    }),
    lane: 'system',
    seconds: 400,
    needs: ['build', 'debian', 'database-servers', 'go-wallet', 'python-packages'],
    network: 'host',
    coveredBy: 'conformance-java',
  },
  integration('manual', 240, 'manual/', {
    load: 'waiting',
    node: 24,
  }),
  {
    // The build is too slow for the default run, where test/unit/docs checks the same links.
    ...inFolder('site', 'test/deploy/docs-site/'),
    lane: 'quick',
    seconds: 30,
    needs: ['debian', 'site-build'],
    coveredBy: 'unit',
  },
  {
    ...inFolder('fuzz', 'test/cluster/fuzz/', { ...LIKE_UNIT_TESTS, ...timeouts(10) }),
    lane: 'cluster',
    seconds: 90,
    needs: ['build', 'go-peers'],
  },
  {
    name: 'simulator',
    lane: 'cluster',
    seconds: 300,
    projects: [SIMULATION],
    files: ['test/simulation/guards.test.ts', 'test/simulation/random-tests.test.ts'],
    node: 24,
    load: 'busy',
    coveredBy: 'sample-seeds',
  },
  {
    ...inFolder('abuse', 'test/cluster/hostile-requests/abuse/', {
      ...SHARED_WORKERS,
      env: LONG_TIMEOUTS,
    }),
    lane: 'cluster',
    seconds: 50,
    needs: ['build'],
  },
  {
    name: 'mutants',
    lane: 'quick',
    seconds: 650,
    projects: [SIMULATION],
    files: ['test/simulation/mutation.test.ts'],
    ...SIMULATED,
  },
  {
    ...inFolder('chaos', 'test/cluster/chaos/', {
      fileParallelism: false,
      testTimeout: 5 * HANGS_AFTER_MS,
    }),
    lane: 'system',
    seconds: 940,
    smoke: { env: { ASSENT_CHAOS_KILLS: '2', ASSENT_CHAOS_CLIENTS: '16' } },
    needs: ['build', 'debian'],
    node: 24,
    load: 'alone',
  },
  {
    // Too short to judge trends. It keeps every fault, chore and audit of the long run working.
    name: 'soak',
    lane: 'system',
    seconds: 330,
    command: 'npm run --silent soak -- --minutes 4',
    needs: ['build', 'previous-release'],
    isForRelease: true,
    coveredBy: 'smoke-chaos',
  },
  {
    name: 'grpc-go',
    lane: 'system',
    seconds: 90,
    command: 'node --import tsx test/sdk/interop/grpc-go.ts',
    needs: ['build', 'go-peers'],
    coveredBy: 'smoke-interop',
  },
  {
    name: 'signatures',
    lane: 'system',
    seconds: 90,
    command: 'node --import tsx test/sdk/interop/signatures.ts',
    network: 'host',
    coveredBy: 'conformance-go',
    needs: ['build', 'debian'],
  },
  deploy('monitoring', 150, 'monitoring/', { load: 'waiting' }),
  deploy('integrations', 420, 'features/ proxies/', { network: 'host' }),
  ...withReleasePart(deploy('packages', 700, 'package/ container/', { network: 'host' }), 900),
  deploy('frameworks', 600, 'frameworks/', { network: 'host' }),
  deploy('chart', 90, 'helm-chart/', { smoke: { needs: ['helm'] } }),
  {
    ...inFolder('drills', 'test/deploy/alert-drills/', {
      ...polling(2 * HANGS_AFTER_MS, 250),
      testTimeout: 5 * HANGS_AFTER_MS,
      // Drills mostly wait, so all files run at once, and after other projects.
      maxWorkers: 6,
      sequence: { groupOrder: 1 },
    }),
    lane: 'system',
    seconds: 300,
    needs: ['build', 'debian'],
    load: 'alone',
  },
  {
    name: 'hostile',
    lane: 'cluster',
    seconds: 400,
    command: 'node --import tsx test/cluster/hostile-requests/run.ts',
    isForRelease: true,
    coveredBy: 'smoke-abuse',
    needs: ['build'],
    load: 'alone',
  },
  ...([24, 26] as const).map(
    (node): Suite => ({
      name: `node-${node}`,
      lane: 'cluster',
      seconds: 240,
      projects: [UNIT, SLOW, LONG, ADAPTERS, EXPLORATIONS],
      env: { PROPERTY_SEED: String(node) },
      needs: ['build'],
      node,
      isForRelease: node === 26,
      coveredBy: 'unit',
    }),
  ),
  {
    name: 'interop',
    lane: 'system',
    seconds: 400,
    command: 'node --import tsx test/sdk/interop/run.ts --check',
    needs: ['build', 'debian', 'go-peers'],
    network: 'host',
    smoke: {
      command: 'node --import tsx test/sdk/interop/run.ts --only go --scenario saga-rollback',
      prints: /\] [1-9]\d* passed, 0 failed/,
      env: LONG_TIMEOUTS,
    },
  },
  ...withReleasePart(
    {
      ...inFolder('dtm-migration', 'test/cluster/dtm-migration/', {
        ...REAL_NODES,
        testTimeout: 10 * HANGS_AFTER_MS,
      }),
      lane: 'system',
      seconds: 250,
      needs: ['build', 'debian', 'dtm'],
      smoke: { needs: ['build', 'debian'] },
    },
    350,
  ),
  {
    name: 'databases-variants',
    lane: 'system',
    seconds: 130,
    projects: [DATABASES],
    files: [
      'test/sdk/databases/msg-check-back.test.ts',
      'test/sdk/databases/xa-coordinator-kill.test.ts',
    ],
    needs: ['build', 'debian', 'database-servers'],
    coveredBy: 'databases',
  },
  integration('recorded-variants', 200, 'upgrades/upgrade', {
    node: 24,
    coveredBy: 'recorded-data',
  }),
  integration('upgrade-with-workflows', 400, 'upgrades/upgrade-with-workflows', {
    needs: ['build', 'previous-release'],
    node: 24,
    coveredBy: 'rolling-upgrade',
  }),
  {
    // The bug that a new seed finds may be old, so it blocks a release, and not a merge.
    name: 'fresh-seeds',
    isForRelease: true,
    lane: 'cluster',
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
    lane: 'lab',
    seconds: 1_500,
    needs: ['build', 'lab-images'],
    network: 'host',
    isForRelease: true,
    coveredBy: 'smoke-chart',
    // Its clusters take both cores, and a suite beside it times out.
    load: 'alone',
  },
];
