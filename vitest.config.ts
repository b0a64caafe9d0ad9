import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

/** Only for tests that hang: on a busy machine a test may take many times as long as on a quiet one. */
const HANGS_AFTER_MS = 60_000;

/**
 * The tests of a worker share its modules: loading them again for each of some 200 files would take most
 * of the time. So a test must not leave anything behind in a module, and none of ours has to.
 */
const SHARED_WORKERS = {
  // Otherwise a run of one file spends most of its time on transforming the server.
  experimental: { fsModuleCache: true },
  isolate: false,
  maxWorkers: Math.max(2, availableParallelism() - 1),
};

/** Unit tests that take over about two seconds for a file. `npm test` leaves them out. */
const SLOW = ['test/unit/**/*.slow.test.ts'];

/** Unit tests that run thousands of transactions in virtual time. Only `.ci/run full` has them. */
const LONG = ['test/unit/**/*.long.test.ts'];

/** Unit tests with real sockets, threads, processes or LevelDB. `npm test` leaves them out. */
const ADAPTERS = [
  'test/unit/**/*.adapter.test.ts',
  'test/unit/{cluster,features/discovery}/**/*.test.ts',
  'test/unit/server/{grpc,network,participants,peer}/**/*.test.ts',
];

/** They try every combination, or many seeds, and take minutes. Only `.ci/run full` has them. */
const EXPLORATIONS = ['test/unit/**/*.full.test.ts'];

/** They run once more with I/O threads (test/support/chosen-threads.ts). */
const WITH_THREADS = [
  'test/unit/server/http/{fast-path,raw-targets,one-connection,refused-bodies,sockets}.adapter.test.ts',
  'test/unit/server/participants/{noisy-services,raw-responses,second-responses}.test.ts',
  'test/unit/server/participants/http/{caller,plain-calls,http1-pool,targets}.test.ts',
  'test/unit/server/participants/credentials/{caller,signing}.test.ts',
];

/** They run once more with `api.stack: libraries` (test/support/chosen-stack.ts). */
const WITH_LIBRARIES = [
  'test/unit/server/access/table.adapter.test.ts',
  'test/unit/server/dtm/{field-limits.adapter.test.ts,http/*.test.ts}',
  'test/unit/server/grpc/{bounds,flood-guard,grpc-server,other-services}.test.ts',
  'test/unit/server/grpc/{specification,tls,transfer,unary-call}.test.ts',
  'test/unit/server/http/{bodies,connection-ends,hostile-bodies,large-responses,long-bodies}.adapter.test.ts',
  'test/unit/server/http/{one-connection,raw-targets,refused-bodies,sockets}.adapter.test.ts',
  'test/unit/server/listener/waiting.adapter.test.ts',
  'test/cluster/hostile-requests/abuse/{access,connections}.test.ts',
];
const INTEGRATION_WITH_LIBRARIES = [
  'test/cluster/integration/access/{access,api-tls}.test.ts',
  'test/cluster/integration/protocol/{grpc,grpc-parity,patterns,replies,request-bodies,saga}.test.ts',
];
const LIBRARIES = { ASSENT_API__STACK: 'libraries' };

/** They say which run of CI has a test (docs/testing.md §CI). */
const TAGS = [
  { name: 'smoke', description: 'Stands for its suite in the default run.' },
  { name: 'release', description: 'A slow variant, which only `.ci/run release` has.' },
];

/** For real nodes (test/support/chosen-timeouts.ts). */
const LONG_TIMEOUTS = { ASSENT_TEST_TIMEOUTS: 'long' };

/** What every kind of test has, so that a slow machine does not fail it. */
const STEADY = {
  tags: TAGS,
  testTimeout: HANGS_AFTER_MS,
  hookTimeout: HANGS_AFTER_MS,
  expect: { poll: { timeout: HANGS_AFTER_MS / 2, interval: 10 } },
};

export default defineConfig({
  test: {
    projects: [
      {
        test: {
          name: 'unit',
          include: ['test/unit/**/*.test.ts'],
          exclude: [...SLOW, ...LONG, ...ADAPTERS, ...EXPLORATIONS, 'test/unit/raft/scenarios/**'],
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'slow',
          include: SLOW,
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'long',
          include: LONG,
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'adapters',
          include: ADAPTERS,
          exclude: EXPLORATIONS,
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'explorations',
          include: EXPLORATIONS,
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'threads',
          include: WITH_THREADS,
          env: { ASSENT_NODE__IO_THREADS: '2' },
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'libraries',
          include: WITH_LIBRARIES,
          env: LIBRARIES,
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        // Seeded by PROPERTY_SEED, and longer with FUZZ_SCALE. One file needs Go.
        test: {
          name: 'fuzz',
          include: ['test/cluster/fuzz/**/*.test.ts'],
          setupFiles: ['test/support/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
          testTimeout: 10 * HANGS_AFTER_MS,
          hookTimeout: 10 * HANGS_AFTER_MS,
        },
      },
      {
        test: {
          name: 'scenarios',
          include: ['test/unit/raft/scenarios/**/*.test.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'simulation',
          include: ['test/simulation/**/*.test.ts'],
          ...STEADY,
          maxWorkers: 2,
          // In CI, other tests go first on the same cores, and a test has hundreds of seeds.
          testTimeout: 1_800_000,
        },
      },
      {
        test: {
          name: 'integration',
          include: ['test/cluster/integration/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          fileParallelism: false,
        },
      },
      {
        test: {
          name: 'integration-libraries',
          include: INTEGRATION_WITH_LIBRARIES,
          env: { ...LIBRARIES, ...LONG_TIMEOUTS },
          ...STEADY,
          fileParallelism: false,
        },
      },
      {
        // Needs a build and Chromium. Its one worker keeps one cluster and one browser for all files.
        test: {
          name: 'console',
          include: ['test/cluster/console/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          expect: { poll: { timeout: HANGS_AFTER_MS / 2, interval: 100 } },
          testTimeout: 3 * HANGS_AFTER_MS,
          isolate: false,
          fileParallelism: false,
        },
      },
      {
        // Needs `npm run site`, and Chromium.
        test: { name: 'site', include: ['test/deploy/docs-site/*.test.ts'], ...STEADY },
      },
      {
        // Needs a build, and the programs of test/deploy/install-tools.sh.
        test: {
          name: 'platform',
          include: ['test/deploy/**/*.test.ts'],
          exclude: ['test/deploy/{alert-drills,docs-site,end-to-end}/**'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          testTimeout: 3 * HANGS_AFTER_MS,
          hookTimeout: 3 * HANGS_AFTER_MS,
          fileParallelism: false,
        },
      },
      {
        // Needs the folder of test/sdk/payment-providers/install.sh.
        test: {
          name: 'providers',
          include: ['test/sdk/payment-providers/*.test.ts'],
          ...STEADY,
          testTimeout: HANGS_AFTER_MS,
          hookTimeout: HANGS_AFTER_MS,
        },
      },
      {
        // Needs a build and PostgreSQL, and for some files Go. A case has its own timeout.
        test: {
          name: 'conformance',
          tags: TAGS,
          include: ['test/sdk/conformance/*.test.ts'],
          env: LONG_TIMEOUTS,
          testTimeout: 10 * HANGS_AFTER_MS,
          hookTimeout: 10 * HANGS_AFTER_MS,
          fileParallelism: false,
          maxConcurrency: 4,
        },
      },
      {
        // Needs a build, root, and the folder of test/deploy/end-to-end/install.sh.
        test: {
          name: 'lab',
          tags: TAGS,
          include: ['test/deploy/end-to-end/**/*.test.ts'],
          expect: { poll: { timeout: 5 * HANGS_AFTER_MS, interval: 1_000 } },
          testTimeout: 15 * HANGS_AFTER_MS,
          hookTimeout: 15 * HANGS_AFTER_MS,
          // Its scenarios mostly wait.
          maxWorkers: 2,
          sequence: { groupOrder: 2 },
        },
      },
      {
        // Needs a build, Prometheus and root. Drills mostly wait, so all files run at once, and after other projects.
        test: {
          name: 'drills',
          include: ['test/deploy/alert-drills/**/*.test.ts'],
          ...STEADY,
          expect: { poll: { timeout: 2 * HANGS_AFTER_MS, interval: 250 } },
          testTimeout: 5 * HANGS_AFTER_MS,
          maxWorkers: 6,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: 'abuse',
          include: ['test/cluster/hostile-requests/abuse/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        // Needs the servers of Debian's packages; says which one it did not find.
        test: {
          name: 'databases',
          include: ['test/sdk/databases/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          fileParallelism: false,
          testTimeout: 3 * HANGS_AFTER_MS,
          hookTimeout: 3 * HANGS_AFTER_MS,
        },
      },
      {
        // Needs the same servers, and test/sdk/orms/install.sh and link.sh.
        test: {
          name: 'orms',
          include: ['test/sdk/orms/*.test.ts'],
          ...STEADY,
          fileParallelism: false,
        },
      },
      {
        // Needs a build, PostgreSQL, and test/sdk/host-application/install.sh and link.sh.
        test: { name: 'host', include: ['test/sdk/host-application/*.test.ts'], ...STEADY },
      },
      {
        // Needs a build, PostgreSQL, Go, and test/sdk/orms/install.sh and link.sh.
        test: {
          name: 'marketplace',
          include: ['test/sdk/marketplace/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          fileParallelism: false,
          testTimeout: 10 * HANGS_AFTER_MS,
        },
      },
      {
        // Needs a build, PostgreSQL, MySQL, Go, Maven and Python.
        test: {
          name: 'cross-language',
          include: ['test/sdk/cross-language/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          testTimeout: 10 * HANGS_AFTER_MS,
        },
      },
      {
        test: {
          name: 'migration',
          include: ['test/cluster/dtm-migration/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          fileParallelism: false,
          testTimeout: 10 * HANGS_AFTER_MS,
        },
      },
      {
        test: {
          name: 'chaos',
          include: ['test/cluster/chaos/**/*.test.ts'],
          ...STEADY,
          fileParallelism: false,
          testTimeout: 300_000,
        },
      },
    ],
  },
});
