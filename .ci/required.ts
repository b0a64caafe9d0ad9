// The start of the list in suites.ts: the suites that the default run has in full.

import { ADAPTERS, DATABASES, DEPLOY, LONG_TIMEOUTS, SLOW, UNIT } from './projects.ts';
import { conformance, inFolder, integration, type More, type Suite } from './suite.ts';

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

/** The clients never pause, so they take both cores. The tag `smoke` selects the upgrade and its audit. */
export const UNDER_LOAD = {
  needs: ['build', 'previous-release'],
  node: 24,
  load: 'alone',
} as const;

export const REQUIRED: readonly Suite[] = [
  {
    name: 'static',
    lane: 'quick',
    seconds: 400,
    command: 'npm run typecheck && npm run lint && npm run deps && npm run unused',
    network: 'noPorts',
  },
  {
    name: 'unit',
    lane: 'quick',
    seconds: 90,
    command: 'npm install-test',
    prints: /Tests +\d+ passed \(/,
    projects: [UNIT],
    files: ['test/unit/'],
    network: 'host',
    // The README's command must pass without a build.
    load: 'first',
  },
  { name: 'slow', lane: 'quick', seconds: 130, projects: [SLOW], network: 'noPorts' },
  {
    name: 'adapters',
    lane: 'quick',
    seconds: 320,
    projects: [ADAPTERS],
    needs: ['build', 'debian'],
  },
  {
    name: 'sample-seeds',
    lane: 'quick',
    seconds: 150,
    command: 'node --import tsx test/simulation/sample.ts',
    node: 24,
    network: 'noPorts',
  },
  conformance('conformance', 60, 'sdk'),
  conformance('conformance-go', 100, 'sdk across', { env: { CONFORMANCE_SDK: 'go' } }),
  conformance('conformance-java', 50, 'sdk', JAVA),
  {
    name: 'java-static',
    lane: 'quick',
    seconds: 40,
    command:
      'mvn -B -q -f sdk/java -Dassent.target=target/static spotless:check checkstyle:check compile',
    needs: ['debian', 'java-libraries'],
    network: 'noPorts',
  },
  conformance('conformance-python', 120, 'sdk', PYTHON),
  {
    name: 'python-static',
    lane: 'quick',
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
    lane: 'system',
    seconds: 190,
    projects: [DATABASES],
    files: ['test/sdk/databases/'],
    env: SAMPLE,
    needs: ['build', 'debian', 'database-servers'],
  },
  {
    ...inFolder('orms', 'test/sdk/orms/', { fileParallelism: false }),
    lane: 'system',
    seconds: 70,
    needs: ['debian', 'database-servers', 'orm-packages'],
  },
  {
    ...inFolder('host', 'test/sdk/host-application/'),
    lane: 'system',
    seconds: 30,
    needs: ['build', 'debian', 'host-packages'],
  },
  {
    name: 'blocks',
    lane: 'system',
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
  integration(
    'recorded-data',
    110,
    'upgrades/upgrade upgrades/migrate upgrades/history features/archive/upgrade',
    { node: 24, env: SAMPLE },
  ),
  integration('rolling-upgrade', 100, 'upgrades/changes-under-load', {
    ...UNDER_LOAD,
    tag: 'smoke',
  }),
  integration('previous-leader', 40, 'upgrades/previous-leader', {
    needs: ['build', 'previous-release'],
    node: 24,
  }),
  {
    // `go-sdk` adds staticcheck and the race detector, which take minutes to build.
    name: 'go-test',
    lane: 'system',
    seconds: 120,
    command: `for module in $(find sdk/go -name go.mod -not -path '*/testdata/*' -printf '%h '); do go vet -C "$module" ./... || exit; done
      npm run --silent test:go-sdk -- -race=false`,
    env: { ...LONG_TIMEOUTS, GOWORK: 'off', GOFLAGS: '-buildvcs=false' },
    needs: ['build', 'debian', 'database-servers', 'go-drivers', 'dtm'],
  },
];
