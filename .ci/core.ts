// The start of the list in suites.ts: the suites that every default run has.

import { ADAPTERS, DATABASES, LONG_TIMEOUTS, SHARED_WORKERS, SLOW, UNIT } from './projects.ts';
import { conformance, deploy, inFolder, integration, type More, type Suite } from './suite.ts';

export const JAVA: More = {
  env: { CONFORMANCE_SDK: 'java' },
  needs: ['build', 'debian', 'java-libraries'],
};

export const PYTHON: More = {
  env: { CONFORMANCE_SDK: 'python' },
  needs: ['build', 'debian', 'python-packages'],
};

/** See test/support/variants.ts. */
const SAMPLE = { ASSENT_VARIANTS: 'sample' };

/** The clients never pause, so they take both cores. */
export const UNDER_LOAD = {
  needs: ['build', 'previous-release'],
  node: 24,
  load: 'alone',
} as const;

export const CORE: readonly Suite[] = [
  {
    name: 'static',
    seconds: 600,
    command: 'npm run typecheck && npm run lint && npm run deps && npm run unused',
    network: 'noPorts',
  },
  {
    name: 'unit',
    seconds: 90,
    command: 'npm install-test',
    prints: /Tests +\d+ passed \(/,
    projects: [UNIT],
    files: ['test/unit/'],
    network: 'host',
    // The README's command must pass without a build.
    load: 'first',
  },
  { name: 'slow', seconds: 400, projects: [SLOW], network: 'noPorts' },
  {
    // Real disks, barriers and providers, and the proof that a call was not sent.
    name: 'data-adapters',
    seconds: 200,
    projects: [ADAPTERS],
    files: ['engine', 'client', 'features', 'server/participants'].map((at) => `test/unit/${at}/`),
    needs: ['build', 'debian'],
  },
  {
    name: 'sample-seeds',
    seconds: 250,
    command: 'node --import tsx test/simulation/sample.ts',
    node: 24,
    network: 'noPorts',
  },
  conformance('conformance', 200, 'sdk'),
  conformance('conformance-go', 200, 'sdk across', { env: { CONFORMANCE_SDK: 'go' } }),
  {
    name: 'go-static',
    seconds: 120,
    command: 'npm run --silent test:go-sdk -- --static',
    needs: ['debian', 'go-drivers'],
    network: 'noPorts',
  },
  conformance('conformance-java', 90, 'sdk', JAVA),
  {
    name: 'java-static',
    seconds: 40,
    command:
      'mvn -B -q -f sdk/java -Dassent.target=target/static spotless:check checkstyle:check compile',
    needs: ['debian', 'java-libraries'],
    network: 'noPorts',
  },
  conformance('conformance-python', 250, 'sdk', PYTHON),
  {
    name: 'python-static',
    seconds: 25,
    command: `cd sdk/python && PATH="$ASSENT_VENV/bin:$PATH" && ruff check . ../../bench/workflows/python && ruff format --check . ../../bench/workflows/python && mypy &&
      cd ../../examples/marketplace/python && sdk=../../../sdk/python &&
      ruff check --config $sdk/pyproject.toml && ruff format --check --config $sdk/pyproject.toml &&
      MYPYPATH=$sdk/src mypy --strict --cache-dir $sdk/.mypy_cache .`,
    needs: ['python-packages'],
    network: 'noPorts',
  },
  {
    name: 'databases',
    seconds: 450,
    projects: [DATABASES],
    files: ['test/sdk/databases/'],
    env: SAMPLE,
    needs: ['build', 'debian', 'database-servers'],
  },
  {
    ...inFolder('orms', 'test/sdk/orms/', { fileParallelism: false }),
    seconds: 140,
    needs: ['debian', 'database-servers', 'orm-packages'],
  },
  integration(
    'recorded-data',
    230,
    'upgrades/upgrade upgrades/migrate upgrades/history features/archive/upgrade',
    { node: 24, env: SAMPLE },
  ),
  integration('rolling-upgrade', 100, 'upgrades/changes-under-load', {
    ...UNDER_LOAD,
    testNames: ['is upgraded, goes back', 'has lost and doubled nothing'],
  }),
  integration('previous-leader', 40, 'upgrades/previous-leader', {
    needs: ['build', 'previous-release'],
    node: 24,
  }),
  integration('protocol', 250, 'protocol/', { load: 'waiting' }),
  integration('client', 400, 'client/', {
    needs: ['build', 'debian'],
  }),
  integration('operations', 300, 'operations/ features/jobs/'),
  integration(
    'features',
    140,
    'features/discovery/ features/archive/archive features/archive/encryption features/tracing/tracing features/webhooks/webhooks',
  ),
  {
    ...inFolder('providers', 'test/sdk/payment-providers/'),
    seconds: 60,
    needs: ['payment-servers'],
  },
  {
    ...inFolder('abuse', 'test/cluster/hostile-requests/abuse/', {
      ...SHARED_WORKERS,
      env: LONG_TIMEOUTS,
    }),
    seconds: 50,
    needs: ['build'],
  },
  deploy('proxies', 60, 'proxies/', { needs: ['build', 'debian'] }),
];
