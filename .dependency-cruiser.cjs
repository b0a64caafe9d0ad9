// The import rules. They hold for types too. docs/internals/architecture.md explains the order.

/** The parts of the state machine, in import order. */
const STATE_MACHINE = [
  'engine/commands',
  'engine/descriptions',
  'engine/execution',
  'engine/wire',
  'engine/repairs',
  'engine/admin',
  'engine/authorization',
  'engine/machine',
];

/** A folder imports only folders that come before it. */
const ORDER = [
  'shared',
  'base',
  'contract',
  'raft',
  'engine/transaction',
  'engine/patterns',
  'engine/state',
  ...STATE_MACHINE,
  'engine/log',
  'engine/history',
  'engine/store',
  'engine/operations',
  'engine/targets',
  'engine/queues',
  'engine/queries',
  'engine/alerts',
  'engine/scheduler',
  'engine/members',
  'engine/replica',
  'engine/backup',
  'engine/legacy',
  'server/config',
  'server/logging',
  'server/metrics',
  'server/listener',
  'server/tls',
  'server/threads',
  'server/merging',
  'server/network',
  'server/peer',
  'server/participants',
  'server/egress',
  'server/access',
  'server/cluster',
  'server/http',
  'server/grpc',
  'server/dtm',
  'server/admin',
  'features',
  'server/node',
];
const anyOf = (folders) => `^src/(${folders.join('|')})/`;
/** What the cluster and the client must read alike. */
const SHARED_PURE = anyOf(['shared/json', 'shared/responses']);
const pure = [
  SHARED_PURE,
  anyOf(['raft/core', 'engine/transaction', 'engine/patterns', 'engine/state', ...STATE_MACHINE]),
  '^src/features/[^/]+/commands[.]ts$',
  '^src/features/schedules/(advance|gaps|runs|schedule)[.]ts$',
];

module.exports = {
  forbidden: [
    {
      name: 'no-circular',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    ...ORDER.map((folder, at) => ({
      name: `order-${folder.replace('/', '-')}`,
      severity: 'error',
      from: { path: anyOf([folder]) },
      to: { path: '^src/', pathNot: anyOf(ORDER.slice(0, at + 1)) },
    })),
    {
      name: 'every-folder-has-its-place-in-the-order',
      severity: 'error',
      from: {
        path: '^src/',
        pathNot: [anyOf([...ORDER, 'cli', 'client', 'testing']), '^src/server/[^/]+$'],
      },
      to: {},
    },
    {
      name: 'features-are-independent',
      severity: 'error',
      from: { path: '^src/features/([^/]+)/' },
      to: { path: '^src/features/', pathNot: '^src/features/$1/' },
    },
    {
      name: 'features-only-through-their-list',
      severity: 'error',
      from: { path: '^src/server/' },
      to: { path: '^src/features/', pathNot: '^src/features/index[.]ts$' },
    },
    {
      // What both sides need is in server/network.
      name: 'calls-to-services-know-no-peers',
      severity: 'error',
      from: { path: anyOf(['server/participants', 'server/egress']) },
      to: { path: anyOf(['server/peer']) },
    },
    {
      name: 'engine-has-no-sockets',
      severity: 'error',
      from: { path: '^src/(raft|engine)/' },
      to: {
        path: '^(node:)?(net|tls|dns|dgram|https?|http2)(/|$)|node_modules/(undici|fastify|@grpc)/',
      },
    },
    {
      name: 'core-knows-only-itself',
      severity: 'error',
      from: { path: '^src/raft/core/' },
      to: { pathNot: '^src/raft/core/' },
    },
    {
      name: 'pure-folders-touch-no-platform',
      severity: 'error',
      from: { path: pure },
      to: { dependencyTypes: ['core'] },
    },
    {
      name: 'raft-through-its-index',
      severity: 'error',
      from: { path: '^src/(engine|server|features|testing)/' },
      to: { path: '^src/raft/', pathNot: '^src/raft/index[.]ts$' },
    },
    {
      // It would otherwise load the whole engine to write a few files.
      name: 'formatting-needs-only-the-log',
      severity: 'error',
      from: { path: '^src/server/cluster/format[.]ts$' },
      to: { path: '^src/engine/', pathNot: '^src/engine/log/index[.]ts$' },
    },
    {
      name: 'only-the-migration-reads-legacy-data',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/(engine/legacy/|server/node/data/migrate[.]ts$)' },
      to: { path: '^src/engine/legacy/' },
    },
    {
      name: 'engine-parts-through-their-index',
      severity: 'error',
      from: { path: '^src/((?:engine|server|features)/[^/]+)/' },
      to: {
        path: '^src/engine/[^/]+/',
        pathNot: ['^src/$1/', '^src/engine/[^/]+/index[.]ts$'],
      },
    },
    {
      name: 'patterns-know-only-transactions',
      severity: 'error',
      from: { path: '^src/engine/patterns/' },
      to: { path: '^src/', pathNot: ['^src/engine/(patterns|transaction)/', SHARED_PURE] },
    },
    {
      name: 'transactions-know-only-themselves',
      severity: 'error',
      from: { path: '^src/engine/transaction/' },
      to: { path: '^src/', pathNot: ['^src/engine/transaction/', SHARED_PURE] },
    },
    {
      name: 'shared-pure-folders-know-only-themselves',
      severity: 'error',
      from: { path: SHARED_PURE },
      to: { pathNot: SHARED_PURE },
    },
    {
      name: 'client-stands-alone',
      severity: 'error',
      from: { path: '^src/client/' },
      to: { path: '^src/', pathNot: '^src/(client|shared)/' },
    },
    {
      name: 'nobody-needs-the-client',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/(client|testing)/' },
      to: { path: '^src/client/' },
    },
    {
      name: 'nobody-needs-the-test-kit',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/testing/' },
      to: { path: '^src/testing/' },
    },
    {
      name: 'command-talks-over-the-wire',
      severity: 'error',
      from: { path: '^src/cli/' },
      to: { path: '^src/', pathNot: '^src/(cli|contract|shared)/' },
    },
    {
      // Loading the schemas would take longer than most commands do.
      name: 'command-takes-only-types',
      severity: 'error',
      from: { path: '^src/cli/' },
      to: { path: '^src/contract/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'nobody-needs-the-command',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/cli/' },
      to: { path: '^src/cli/' },
    },
    {
      name: 'contract-stands-alone',
      severity: 'error',
      from: { path: '^src/contract/' },
      to: { path: '^src/', pathNot: ['^src/contract/', SHARED_PURE] },
    },
    {
      name: 'console-talks-over-the-wire',
      severity: 'error',
      from: { path: '^console/' },
      to: { path: '^(src|test|bench|[.]ci)/', pathNot: '^src/contract/' },
    },
    {
      name: 'console-takes-only-types',
      severity: 'error',
      from: { path: '^console/' },
      to: { path: '^src/contract/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'shared-pieces-know-no-page',
      severity: 'error',
      from: { path: '^console/src/(data|ui|words)/' },
      to: { path: '^console/src/(pages|shell)/' },
    },
    {
      name: 'nobody-needs-the-console',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^console/' },
    },
    {
      name: 'src-not-test',
      severity: 'error',
      from: { path: '^src' },
      to: { path: '^(test|bench|[.]ci)/' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^src/client/dist/' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
  },
};
