// Every suite that CI can run, the most valuable first. areas.ts says which changes need which.

import { definitionOf, LEVELS } from '../simulation/levels.ts';
import type { SetupName } from './setups.ts';

export const LANES = ['quick', 'cluster', 'system', 'lab'] as const;

export interface Suite {
  readonly name: string;
  readonly lane: (typeof LANES)[number];
  /** On two cores, beside another suite. The runner scales it by what the earlier suites took. */
  readonly seconds: number;
  /** Arguments of `vitest run`, followed by `files`. */
  readonly vitest?: readonly string[];
  /** For bash, instead of `vitest`. */
  readonly command?: string;
  /** Its test files, or their folders. A change in one selects the suite. */
  readonly files?: readonly string[];
  readonly needs?: readonly SetupName[];
  /** A line of Node that users should run. Absent: the installed one. */
  readonly node?: 24 | 26;
  readonly env?: Readonly<Record<string, string>>;
  /** Every run has it. A test that it skips fails the run, unless `maySkip`. */
  readonly isRequired?: boolean;
  readonly maySkip?: boolean;
  /** `busy`: it never waits, so it yields to the suite beside it. `alone`: nothing runs beside it. */
  readonly load?: 'busy' | 'alone';
}

type More = Partial<Suite>;

const projects = (...names: readonly string[]) => names.flatMap((name) => ['--project', name]);

function integration(name: string, seconds: number, files: string, more: More = {}): Suite {
  return {
    name,
    lane: 'cluster',
    seconds,
    vitest: projects('integration'),
    files: files.split(' ').map((file) => `test/integration/${file}.test.ts`),
    needs: ['build'],
    ...more,
  };
}

/** Each of `paths` is in test/platform. */
function platform(name: string, seconds: number, paths: string): Suite {
  return {
    name,
    lane: 'system',
    seconds,
    vitest: projects('platform'),
    files: paths.split(' ').map((path) => `test/platform/${path}`),
    needs: ['build', 'debian', 'tools'],
    node: 24,
  };
}

/** Debian's packages have PostgreSQL and Go. */
function conformance(name: string, seconds: number, files: string, more: More = {}): Suite {
  return {
    name,
    lane: 'system',
    seconds,
    vitest: projects('conformance'),
    files: files.split(' ').map((file) => `test/conformance/${file}.test.ts`),
    needs: ['build', 'debian'],
    // Its cases run at once, and beside another suite they exceed the SDKs' timeouts.
    load: 'alone',
    ...more,
  };
}

const SAMPLE_SEEDS =
  'raft:40 replica:40 cluster:10 repair:8 webhook:2 integrity:8 targets:2 history:16 copies:4 managed:4 durable:6 zones:4 payments:2 family:2';

const REQUIRED: readonly Suite[] = [
  {
    name: 'static',
    lane: 'quick',
    seconds: 400,
    command: 'npm run typecheck && npm run lint && npm run deps && npm run unused',
    load: 'busy',
  },
  {
    name: 'databases',
    lane: 'system',
    seconds: 190,
    vitest: projects('databases'),
    files: ['test/databases/'],
    needs: ['build', 'debian', 'databases'],
  },
  {
    name: 'adapters',
    lane: 'quick',
    seconds: 190,
    vitest: projects('adapters', 'threads'),
    needs: ['build'],
    maySkip: true,
  },
  {
    name: 'mutants',
    lane: 'quick',
    seconds: 650,
    vitest: projects('simulation'),
    files: ['test/simulation/mutation.test.ts'],
    load: 'busy',
  },
  integration(
    'recorded-data',
    110,
    'upgrade migrate history features/archive/upgrade features/tracing/upgrade features/webhooks/upgrade',
    { node: 24 },
  ),
  integration('rolling-upgrade', 150, 'changes-under-load', { node: 24 }),
  {
    name: 'sample-seeds',
    lane: 'quick',
    seconds: 200,
    command: `for each in ${SAMPLE_SEEDS}; do npm run --silent sim -- --level "\${each%:*}" --seeds "\${each#*:}" || exit; done`,
    load: 'busy',
  },
];

/** The seconds of one seed. */
const SEED_SECONDS: Readonly<Record<string, number>> = { raft: 0.15, payments: 3, family: 5 };

const FIXED_SEEDS = LEVELS.map(
  (level): Suite => ({
    name: `seeds-${level}`,
    lane: 'cluster',
    seconds: 10 + Math.round(definitionOf(level).ciSeeds * (SEED_SECONDS[level] ?? 1)),
    vitest: [...projects('simulation'), '--testNamePattern', `\\(.?${level}.?\\)`],
    files: ['test/simulation/seeds-1.test.ts', 'test/simulation/seeds-2.test.ts'],
    node: 24,
    load: 'busy',
  }),
);

export const SUITES: readonly Suite[] = [
  ...REQUIRED.map((suite) => ({ ...suite, isRequired: true })),
  integration(
    'protocol',
    110,
    'saga patterns resubmit outcomes replies request-bodies grpc grpc-parity extensions queries listing statements-survival dtm-chart',
  ),
  integration(
    'client',
    110,
    'client durable handlers late-attempts workflow-runs workflow-limits examples',
    {
      needs: ['build', 'debian'],
    },
  ),
  conformance('conformance', 60, 'sdk'),
  conformance('conformance-go', 100, 'sdk across', { env: { CONFORMANCE_SDK: 'go' } }),
  conformance('conformance-bugs', 90, 'bugs'),
  {
    name: 'go-sdk',
    lane: 'system',
    seconds: 300,
    command: 'npm run --silent test:go-sdk',
    files: ['test/interop/go-sdk/', 'test/interop/go-sdk.ts'],
    needs: ['build', 'debian', 'databases'],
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
  integration('storage', 150, 'damage copies replica-storage replica-rebuild backup bulk-release', {
    node: 24,
  }),
  integration('members', 110, 'managed-members member-routes lifecycle', { node: 24 }),
  integration(
    'access',
    50,
    'access api-tls certificate-rotation egress peer-binding peer-secret peer-tls secret-rotation signed-grpc signed-payments tls',
  ),
  integration(
    'operations',
    90,
    'alerts command-faults command-guidance command-walk debugging live-settings monitoring openapi repair targets features/jobs/jobs',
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
  integration('test-kit', 80, 'planted-mistakes'),
  {
    name: 'providers',
    lane: 'system',
    seconds: 60,
    vitest: projects('providers'),
    files: ['test/providers/'],
    needs: ['debian', 'providers'],
  },
  integration('manual', 240, 'operations-pages incident cluster-scripts', { node: 24 }),
  {
    name: 'libraries',
    lane: 'cluster',
    seconds: 150,
    vitest: projects('libraries', 'integration-libraries'),
    needs: ['build'],
    node: 24,
  },
  {
    name: 'fuzz',
    lane: 'cluster',
    seconds: 90,
    vitest: projects('fuzz'),
    files: ['test/fuzz/'],
    needs: ['build', 'debian'],
  },
  {
    name: 'simulator',
    lane: 'cluster',
    seconds: 60,
    vitest: projects('simulation'),
    files: ['test/simulation/guards.test.ts', 'test/simulation/random-tests.test.ts'],
    node: 24,
    load: 'busy',
  },
  {
    name: 'abuse',
    lane: 'cluster',
    seconds: 50,
    vitest: projects('abuse'),
    files: ['test/hostile/abuse/'],
    needs: ['build'],
  },
  ...FIXED_SEEDS,
  {
    name: 'chaos',
    lane: 'system',
    seconds: 640,
    vitest: projects('chaos'),
    files: ['test/chaos/'],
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
    files: ['test/soak/'],
    needs: ['build'],
  },
  {
    name: 'grpc-go',
    lane: 'system',
    seconds: 90,
    command: 'npm run --silent test:grpc-go',
    files: ['test/interop/grpc-go/', 'test/interop/grpc-go.ts'],
    needs: ['build', 'debian'],
  },
  {
    name: 'signatures',
    lane: 'system',
    seconds: 90,
    command: 'npm run --silent test:signatures',
    files: ['test/interop/signatures/', 'test/interop/signatures.ts'],
    needs: ['build', 'debian'],
  },
  platform('monitoring', 150, 'monitoring/'),
  platform('integrations', 420, 'features/ proxies/'),
  platform('packages', 600, 'package/ container/'),
  platform('frameworks', 600, 'frameworks/'),
  platform('chart', 90, 'kubernetes/'),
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
    files: ['test/hostile/cases/', 'test/hostile/lib/'],
    needs: ['build'],
    load: 'alone',
  },
  ...([24, 26] as const).map(
    (node): Suite => ({
      name: `node-${node}`,
      lane: 'cluster',
      seconds: 240,
      vitest: projects('unit', 'scenarios', 'adapters'),
      env: { PROPERTY_SEED: String(node) },
      needs: ['build'],
      node,
    }),
  ),
  {
    name: 'interop',
    lane: 'system',
    seconds: 400,
    command: 'npm run --silent test:interop -- --check',
    files: ['test/interop/'],
    needs: ['build', 'debian', 'dtm'],
  },
  {
    name: 'dtm-migration',
    lane: 'system',
    seconds: 600,
    vitest: projects('migration'),
    files: ['test/migration/'],
    needs: ['build', 'debian', 'dtm'],
  },
  {
    ...integration('upgrade-from-0.8', 150, 'changes-under-load', { node: 24 }),
    vitest: [...projects('integration'), '--testNamePattern', 'is upgraded|has failed no request'],
    env: { ASSENT_UPGRADE_FROM: '0.8.0' },
  },
  {
    // A seed that fails is printed, and fails nothing: the bug may be old (docs/testing.md).
    name: 'fresh-seeds',
    lane: 'cluster',
    seconds: 110,
    command: 'npm run --silent sim:fresh -- --seconds 90',
    node: 24,
    load: 'busy',
  },
  {
    name: 'lab',
    lane: 'lab',
    seconds: 1_500,
    vitest: projects('lab'),
    files: ['test/lab/'],
    needs: ['build', 'lab'],
    // Its clusters take both cores, and a suite beside it times out.
    load: 'alone',
  },
];

/** `npm install-test` runs these before any suite. */
export const UNIT_FOLDERS = ['test/unit/', 'test/scenarios/'];
