// Every suite that CI can run. The default run has the required ones, and a smoke test of the others.

import { definitionOf, LEVELS } from '../simulation/levels.ts';
import { JAVA, LONG_TIMEOUTS, PYTHON, REQUIRED, UNDER_LOAD } from './required.ts';
import { conformance, integration, platform, projects, type Suite } from './suite.ts';

const SIMULATED = { load: 'busy', network: 'noPorts', coveredBy: 'sample-seeds' } as const;

/** A suite, and its tests with the tag `release` as another one. */
function withReleasePart(suite: Suite, seconds: number): readonly Suite[] {
  const part = { name: `${suite.name}-release`, coveredBy: `smoke-${suite.name}`, seconds };
  return [suite, { ...suite, ...part, tag: 'release', isForRelease: true }];
}

/** The seconds of one seed. */
const SEED_SECONDS: Readonly<Record<string, number>> = {
  raft: 0.15,
  payments: 3,
  family: 5,
  combined: 0.3,
  health: 2,
};

const FIXED_SEEDS = LEVELS.map(
  (level): Suite => ({
    name: `seeds-${level}`,
    lane: 'cluster',
    seconds: 10 + Math.round(definitionOf(level).ciSeeds * (SEED_SECONDS[level] ?? 1)),
    vitest: [...projects('simulation'), '--testNamePattern', `\\(.?${level}.?\\)`],
    files: ['test/simulation/seeds-1.test.ts', 'test/simulation/seeds-2.test.ts'],
    node: 24,
    ...SIMULATED,
  }),
);

export const SUITES: readonly Suite[] = [
  ...REQUIRED.map((suite) => ({ ...suite, isRequired: true })),
  integration(
    'protocol',
    110,
    'saga patterns resubmit outcomes replies request-bodies grpc grpc-parity extensions queries listing statements-survival dtm-chart',
    { load: 'waiting' },
  ),
  integration(
    'client',
    110,
    'client durable handlers late-attempts workflow-runs workflow-limits examples',
    {
      needs: ['build', 'debian'],
    },
  ),
  ...Object.entries({ typescript: {}, go: {}, java: JAVA, python: PYTHON }).map(
    ([sdk, more]): Suite => ({
      ...conformance(`orders-${sdk}`, 200, 'sdk', more),
      vitest: [...projects('conformance'), '--testNamePattern', 'orders: '],
      env: { CONFORMANCE_SDK: sdk, CONFORMANCE_EVENTS: '4', CONFORMANCE_PATIENCE_MS: '1200000' },
      coveredBy: sdk === 'typescript' ? 'conformance' : `conformance-${sdk}`,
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
    seconds: 120,
    command: 'npm run --silent test:python-sdk',
    needs: ['build', 'debian', 'python-packages'],
    env: LONG_TIMEOUTS,
    network: 'host',
    smoke: {
      command: `npm run --silent test:python-sdk -- -q -k 'not MARIADB and (test_host or test_kit or test_sessions or test_starts or test_unpatched)'`,
      prints: /\d+ passed/,
      env: { ...LONG_TIMEOUTS, ASSENT_HOST_ROUNDS: '1' },
    },
  },
  {
    // The previous release's host application and README, unchanged, on today's SDK.
    name: 'python-sdk-rc.3',
    lane: 'system',
    seconds: 60,
    command: `npm run --silent test:python-sdk -- -k 'test_host or test_readme'`,
    needs: ['build', 'debian', 'python-packages'],
    env: { ...LONG_TIMEOUTS, ASSENT_RELEASE: '1.0.0-rc.3' },
    network: 'host',
    coveredBy: 'smoke-python-sdk',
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
    needs: ['build', 'debian', 'database-servers'],
    env: LONG_TIMEOUTS,
    network: 'host',
    coveredBy: 'go-test',
  },
  {
    // go-zero takes minutes to build.
    name: 'go-frameworks',
    lane: 'system',
    seconds: 240,
    command: 'npm run --silent test:go-frameworks',
    needs: ['build', 'debian', 'go-framework-modules'],
    env: LONG_TIMEOUTS,
    coveredBy: 'go-test',
  },
  {
    name: 'console',
    lane: 'cluster',
    seconds: 300,
    vitest: projects('console'),
    files: ['test/console/'],
    needs: ['build', 'debian'],
    node: 24,
  },
  integration(
    'storage',
    220,
    'damage copies replica-storage replica-rebuild backup bulk-release erasure',
    {
      node: 24,
    },
  ),
  integration('members', 110, 'managed-members member-routes lifecycle', {
    load: 'waiting',
    node: 24,
  }),
  integration(
    'access',
    50,
    'access api-tls certificate-rotation egress peer-binding peer-secret peer-tls secret-rotation presets signed-grpc signed-payments tls',
  ),
  integration(
    'operations',
    90,
    'alerts command-faults command-guidance command-walk debugging live-settings monitoring openapi problems repair targets features/jobs/jobs',
  ),
  integration(
    'features',
    50,
    'discovery features/archive/archive features/archive/encryption features/tracing/tracing features/webhooks/webhooks',
  ),
  // The burst of 3,000 sagas times out unless it has the cores to itself.
  integration('runtime', 90, 'burst io-threads isolation log-output stuck-threads', {
    load: 'alone',
  }),
  {
    name: 'threads',
    lane: 'quick',
    seconds: 60,
    vitest: projects('threads'),
    needs: ['build'],
    coveredBy: 'smoke-runtime',
  },
  integration('changes-under-load', 200, 'changes-under-load', {
    ...UNDER_LOAD,
    coveredBy: 'rolling-upgrade',
  }),
  integration('test-kit', 80, 'planted-mistakes'),
  {
    name: 'long',
    lane: 'quick',
    seconds: 130,
    vitest: projects('long'),
    network: 'noPorts',
    coveredBy: 'slow',
  },
  {
    name: 'explorations',
    lane: 'quick',
    seconds: 150,
    vitest: projects('explorations'),
    needs: ['build'],
    coveredBy: 'smoke-test-kit',
  },
  {
    name: 'providers',
    lane: 'system',
    seconds: 60,
    vitest: projects('providers'),
    files: ['test/providers/'],
    needs: ['payment-servers'],
  },
  {
    name: 'marketplace',
    lane: 'system',
    seconds: 240,
    vitest: projects('marketplace'),
    files: ['test/marketplace/'],
    smoke: { env: { ASSENT_MARKETPLACE_ROUNDS: '1' } },
    needs: ['build', 'debian', 'orm-packages', 'go-wallet'],
  },
  {
    name: 'cross-language',
    lane: 'system',
    seconds: 400,
    vitest: projects('cross-language'),
    files: ['test/cross-language/'],
    needs: ['build', 'debian', 'database-servers', 'go-wallet', 'python-packages'],
    network: 'host',
    coveredBy: 'conformance-java',
  },
  integration('manual', 240, 'operations-pages incident cluster-scripts', {
    load: 'waiting',
    node: 24,
  }),
  {
    // The build is too slow for the default run, where test/unit/docs checks the same links.
    name: 'site',
    lane: 'quick',
    seconds: 30,
    vitest: projects('site'),
    files: ['test/site/'],
    needs: ['debian', 'site-build'],
    coveredBy: 'unit',
  },
  {
    name: 'libraries',
    lane: 'cluster',
    seconds: 150,
    vitest: projects('libraries', 'integration-libraries'),
    smoke: { files: ['test/integration/saga.test.ts', 'test/integration/grpc.test.ts'] },
    needs: ['build'],
    node: 24,
  },
  {
    name: 'fuzz',
    lane: 'cluster',
    seconds: 90,
    vitest: projects('fuzz'),
    files: ['test/fuzz/'],
    needs: ['build', 'go-peers'],
  },
  {
    name: 'simulator',
    lane: 'cluster',
    seconds: 300,
    vitest: projects('simulation'),
    files: ['test/simulation/guards.test.ts', 'test/simulation/random-tests.test.ts'],
    node: 24,
    load: 'busy',
    coveredBy: 'sample-seeds',
  },
  {
    name: 'abuse',
    lane: 'cluster',
    seconds: 50,
    vitest: projects('abuse'),
    files: ['test/hostile/abuse/'],
    needs: ['build'],
  },
  {
    name: 'mutants',
    lane: 'quick',
    seconds: 650,
    vitest: projects('simulation'),
    files: ['test/simulation/mutation.test.ts'],
    ...SIMULATED,
  },
  ...FIXED_SEEDS,
  {
    name: 'chaos',
    lane: 'system',
    seconds: 940,
    vitest: projects('chaos'),
    files: ['test/chaos/'],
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
    needs: ['build', 'old-releases'],
    isForRelease: true,
    coveredBy: 'smoke-chaos',
  },
  {
    name: 'grpc-go',
    lane: 'system',
    seconds: 90,
    command: 'npm run --silent test:grpc-go',
    needs: ['build', 'go-peers'],
    coveredBy: 'smoke-interop',
  },
  {
    name: 'signatures',
    lane: 'system',
    seconds: 90,
    command: 'npm run --silent test:signatures',
    network: 'host',
    coveredBy: 'conformance-go',
    needs: ['build', 'debian'],
  },
  platform('monitoring', 150, 'monitoring/', { load: 'waiting' }),
  platform('integrations', 420, 'features/ proxies/', { network: 'host' }),
  ...withReleasePart(platform('packages', 700, 'package/ container/', { network: 'host' }), 900),
  platform('frameworks', 600, 'frameworks/', { network: 'host' }),
  platform('chart', 90, 'kubernetes/', { smoke: { needs: ['helm'] } }),
  {
    name: 'drills',
    lane: 'system',
    seconds: 300,
    vitest: projects('drills'),
    files: ['test/drills/'],
    needs: ['build', 'debian'],
    load: 'alone',
  },
  {
    name: 'hostile',
    lane: 'cluster',
    seconds: 400,
    command: 'npm run --silent test:hostile -- --minutes 5',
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
      vitest: projects('unit', 'scenarios', 'slow', 'long', 'adapters', 'explorations'),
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
    command: 'npm run --silent test:interop -- --check',
    needs: ['build', 'debian', 'go-peers'],
    network: 'host',
    smoke: {
      command: 'npm run --silent test:interop -- --only go --scenario saga-rollback',
      prints: /\] [1-9]\d* passed, 0 failed/,
      env: LONG_TIMEOUTS,
    },
  },
  ...withReleasePart(
    {
      name: 'dtm-migration',
      lane: 'system',
      seconds: 250,
      vitest: projects('migration'),
      files: ['test/migration/'],
      needs: ['build', 'debian', 'dtm'],
      smoke: { needs: ['build', 'debian'] },
    },
    350,
  ),
  {
    ...integration('upgrade-from-0.8', 150, 'changes-under-load', { node: 24 }),
    tag: 'smoke',
    env: { ASSENT_UPGRADE_FROM: '0.8.0' },
    coveredBy: 'rolling-upgrade',
  },
  integration('upgrade-from-rc.3', 150, 'upgrade-with-workflows', {
    node: 24,
    env: { ASSENT_UPGRADE_FROM: '1.0.0-rc.3' },
    coveredBy: 'rolling-upgrade',
  }),
  integration('upgrade-from-rc.2', 150, 'upgrade-with-workflows', {
    node: 24,
    env: { ASSENT_UPGRADE_FROM: '1.0.0-rc.2' },
    coveredBy: 'rolling-upgrade',
  }),
  integration('upgrade-from-0.20', 150, 'upgrade-with-workflows', {
    node: 24,
    coveredBy: 'rolling-upgrade',
  }),
  {
    // The bug that a new seed finds may be old, so it blocks a release, and not a merge.
    name: 'fresh-seeds',
    isForRelease: true,
    lane: 'cluster',
    seconds: 110,
    command: 'npm run --silent sim:fresh -- --seconds 90',
    node: 24,
    ...SIMULATED,
  },
  {
    name: 'lab',
    lane: 'lab',
    seconds: 1_500,
    vitest: projects('lab'),
    files: ['test/lab/'],
    needs: ['build', 'lab-images'],
    network: 'host',
    isForRelease: true,
    coveredBy: 'smoke-chart',
    // Its clusters take both cores, and a suite beside it times out.
    load: 'alone',
  },
];
