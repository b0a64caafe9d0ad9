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
const SLOW = [
  'test/unit/client/providers/in-flight.test.ts',
  'test/unit/client/repeated-{code,rollbacks}.test.ts',
  'test/unit/client/typed-workflows/{added-compensation,changes,commit-points,continue-as-new}.test.ts',
  'test/unit/client/typed-workflows/{cut-branches,effects,fan-out-window,outages,recording}.test.ts',
  'test/unit/client/typed-workflows/{programs.property,responses,serverless,stack-traces,unread-signals}.test.ts',
  'test/unit/client/typed-workflows/{pivot-combinations,progress,rejections,steps,waiting}.test.ts',
  'test/unit/engine/backup/directory.test.ts',
  'test/unit/engine/execution/{consumed-signals,orphans}.test.ts',
  'test/unit/engine/history/{files,gid-filter}.test.ts',
  'test/unit/engine/operations/admission-queue.test.ts',
  'test/unit/engine/patterns/{saga,two-phase}.property.test.ts',
  'test/unit/engine/queries/{backlog,finding,search-index,sleepers}.test.ts',
  'test/unit/engine/replica/{history-horizon,history-repair,key-lifetimes,preferred-zone}.test.ts',
  'test/unit/engine/scheduler/{due-window,wide}.test.ts',
  'test/unit/engine/scheduler/{leader-changes,msg,workflow}.property.test.ts',
  'test/unit/engine/store/{store-model,vacuum}.test.ts',
  'test/unit/engine/targets/{routes,steady-errors,throttle}.test.ts',
  'test/unit/features/schedules/{transition,triggers}.test.ts',
  'test/unit/testing/{check-handler,erasure,gid-reuse,keyed-steps,payment-mistakes}.test.ts',
  'test/unit/testing/{children,progress,provider-responses}.test.ts',
  'test/unit/**/*.slow.test.ts',
];

/** Unit tests that run thousands of transactions in virtual time. Only `.ci/run full` has them. */
const LONG = [
  'test/unit/client/repeated-programs.test.ts',
  'test/unit/client/typed-workflows/{children,deploys,limits,long-limits}.test.ts',
  'test/unit/client/typed-workflows/limits.property.test.ts',
  'test/unit/engine/execution/{parts,statements-states}.test.ts',
  'test/unit/engine/replica/{copies,distant-nodes}.test.ts',
  'test/unit/engine/scheduler/{limits,memory,scheduler.property,statements-schedule}.test.ts',
  'test/unit/engine/store/history.test.ts',
  'test/unit/engine/targets/{adaptive-limit,lift}.test.ts',
  'test/unit/features/schedules/cluster.test.ts',
  'test/unit/testing/concurrency-keys.test.ts',
];

/** Unit tests with real sockets, threads, processes or LevelDB. `npm test` leaves them out. */
const ADAPTERS = [
  'test/unit/client/{edges,grpc,identity,usage,workflow-recorded}.test.ts',
  'test/unit/cluster/**/*.test.ts',
  'test/unit/engine/backup/data-commands.test.ts',
  'test/unit/engine/log/{crash,damage,model.property,node-files}.test.ts',
  'test/unit/engine/replica/{differing-states,limits,restored-directory,wrong-clocks}.test.ts',
  'test/unit/engine/store/{level-kv,range-pages}.test.ts',
  'test/unit/features/discovery/*.test.ts',
  'test/unit/server/{hostile-neighbours,operator-mistakes,settings}.test.ts',
  'test/unit/server/{grpc,network,participants,peer}/**/*.test.ts',
  'test/unit/server/access/table.test.ts',
  'test/unit/server/dtm/{alert-payload,field-limits}.test.ts',
  'test/unit/server/http/{bodies,connection-ends,console,hostile-bodies,large-responses,long-bodies}.test.ts',
  'test/unit/server/http/{one-connection,refused-bodies,sockets}.test.ts',
  'test/unit/server/logging/logger.test.ts',
  'test/unit/server/node/{dev,node,replica}.test.ts',
  'test/unit/**/*.adapter.test.ts',
];

/** They try every combination, or many seeds, and take minutes. Only `.ci/run full` has them. */
const EXPLORATIONS = [
  'test/unit/**/*.full.test.ts',
  'test/unit/docs/payments.adapter.test.ts',
  'test/unit/testing/{explore,payment-keys}.adapter.test.ts',
];

/** They run once more with I/O threads (test/helpers/chosen-threads.ts). */
const WITH_THREADS = [
  'test/unit/server/http/{fast-path.adapter,raw-targets.adapter,one-connection,refused-bodies,sockets}.test.ts',
  'test/unit/server/participants/{noisy-services,raw-responses,second-responses}.test.ts',
  'test/unit/server/participants/http/{caller,plain-calls,http1-pool,targets}.test.ts',
  'test/unit/server/participants/credentials/{caller,signing}.test.ts',
];

/** They run once more with `api.stack: libraries` (test/helpers/chosen-stack.ts). */
const WITH_LIBRARIES = [
  'test/unit/server/access/table.test.ts',
  'test/unit/server/dtm/{field-limits.test.ts,http/*.test.ts}',
  'test/unit/server/grpc/{bounds,flood-guard,grpc-server,other-services}.test.ts',
  'test/unit/server/grpc/{specification,tls,transfer,unary-call}.test.ts',
  'test/unit/server/http/{bodies,connection-ends,hostile-bodies,large-responses,long-bodies}.test.ts',
  'test/unit/server/http/{one-connection,raw-targets.adapter,refused-bodies,sockets}.test.ts',
  'test/unit/server/listener/waiting.adapter.test.ts',
  'test/hostile/abuse/{access,connections}.test.ts',
];
const INTEGRATION_WITH_LIBRARIES = [
  'test/integration/{access,api-tls,grpc,grpc-parity,patterns,replies,request-bodies,saga}.test.ts',
];
const LIBRARIES = { ASSENT_API__STACK: 'libraries' };

/** They say which run of CI has a test (docs/testing.md §CI). */
const TAGS = [
  { name: 'smoke', description: 'Stands for its suite in the default run.' },
  { name: 'release', description: 'A slow variant, which only `.ci/run release` has.' },
];

/** For real nodes (test/helpers/chosen-timeouts.ts). */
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
          exclude: [...SLOW, ...LONG, ...ADAPTERS, ...EXPLORATIONS],
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'slow',
          include: SLOW,
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'long',
          include: LONG,
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'adapters',
          include: ADAPTERS,
          exclude: EXPLORATIONS,
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'explorations',
          include: EXPLORATIONS,
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'threads',
          include: WITH_THREADS,
          env: { ASSENT_NODE__IO_THREADS: '2' },
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        test: {
          name: 'libraries',
          include: WITH_LIBRARIES,
          env: LIBRARIES,
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        // Seeded by PROPERTY_SEED, and longer with FUZZ_SCALE. One file needs Go.
        test: {
          name: 'fuzz',
          include: ['test/fuzz/**/*.test.ts'],
          setupFiles: ['test/helpers/property-seed.ts'],
          ...STEADY,
          ...SHARED_WORKERS,
          testTimeout: 10 * HANGS_AFTER_MS,
          hookTimeout: 10 * HANGS_AFTER_MS,
        },
      },
      {
        test: {
          name: 'scenarios',
          include: ['test/scenarios/**/*.test.ts'],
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
          include: ['test/integration/**/*.test.ts'],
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
          include: ['test/console/**/*.test.ts'],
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
        test: { name: 'site', include: ['test/site/*.test.ts'], ...STEADY },
      },
      {
        // Needs a build, and the programs of test/platform/install-tools.sh.
        test: {
          name: 'platform',
          include: ['test/platform/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          testTimeout: 3 * HANGS_AFTER_MS,
          hookTimeout: 3 * HANGS_AFTER_MS,
          fileParallelism: false,
        },
      },
      {
        // Needs the folder of test/providers/install.sh.
        test: {
          name: 'providers',
          include: ['test/providers/*.test.ts'],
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
          include: ['test/conformance/*.test.ts'],
          env: LONG_TIMEOUTS,
          testTimeout: 10 * HANGS_AFTER_MS,
          hookTimeout: 10 * HANGS_AFTER_MS,
          fileParallelism: false,
          maxConcurrency: 4,
        },
      },
      {
        // Needs a build, root, and the folder of test/lab/install.sh.
        test: {
          name: 'lab',
          tags: TAGS,
          include: ['test/lab/**/*.test.ts'],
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
          include: ['test/drills/**/*.test.ts'],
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
          include: ['test/hostile/abuse/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          ...SHARED_WORKERS,
        },
      },
      {
        // Needs the servers of Debian's packages; says which one it did not find.
        test: {
          name: 'databases',
          include: ['test/databases/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          fileParallelism: false,
          testTimeout: 3 * HANGS_AFTER_MS,
          hookTimeout: 3 * HANGS_AFTER_MS,
        },
      },
      {
        // Needs the same servers, and test/orms/install.sh and link.sh.
        test: {
          name: 'orms',
          include: ['test/orms/*.test.ts'],
          ...STEADY,
          fileParallelism: false,
        },
      },
      {
        // Needs a build, PostgreSQL, and test/host/install.sh and link.sh.
        test: { name: 'host', include: ['test/host/*.test.ts'], ...STEADY },
      },
      {
        // Needs a build, PostgreSQL, Go, and test/orms/install.sh and link.sh.
        test: {
          name: 'marketplace',
          include: ['test/marketplace/*.test.ts'],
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
          include: ['test/cross-language/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          testTimeout: 10 * HANGS_AFTER_MS,
        },
      },
      {
        test: {
          name: 'migration',
          include: ['test/migration/**/*.test.ts'],
          env: LONG_TIMEOUTS,
          ...STEADY,
          fileParallelism: false,
          testTimeout: 10 * HANGS_AFTER_MS,
        },
      },
      {
        test: {
          name: 'chaos',
          include: ['test/chaos/**/*.test.ts'],
          ...STEADY,
          fileParallelism: false,
          testTimeout: 300_000,
        },
      },
    ],
  },
});
