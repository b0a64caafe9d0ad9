// Imports run one way: server → engine → raft. Each module has one door. Pure folders stay pure.
const pure = '^src/(raft/core|engine/transaction|engine/patterns|engine/state|engine/machine)/';
module.exports = {
  forbidden: [
    {
      name: 'no-circular',
      severity: 'error',
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
    },
    {
      name: 'raft-below-engine',
      severity: 'error',
      from: { path: '^src/raft/' },
      to: { path: '^src/(engine|server|client|cli)/' },
    },
    {
      name: 'engine-below-server',
      severity: 'error',
      from: { path: '^src/engine/' },
      to: { path: '^src/(server|client|cli)/' },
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
      name: 'raft-door-only',
      severity: 'error',
      from: { path: '^src/(engine|server)/' },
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
      name: 'engine-modules-by-their-doors',
      severity: 'error',
      from: { path: '^src/(?:engine|server)/([^/]+)/' },
      to: {
        path: '^src/engine/[^/]+/',
        pathNot: ['^src/engine/$1/', '^src/engine/[^/]+/index[.]ts$'],
      },
    },
    {
      name: 'patterns-know-only-transactions',
      severity: 'error',
      from: { path: '^src/engine/patterns/' },
      to: { path: '^src/', pathNot: '^src/engine/(patterns|transaction)/' },
    },
    {
      name: 'transactions-know-only-themselves',
      severity: 'error',
      from: { path: '^src/engine/transaction/' },
      to: { path: '^src/', pathNot: '^src/engine/transaction/' },
    },
    {
      name: 'client-stands-alone',
      severity: 'error',
      from: { path: '^src/client/' },
      to: { path: '^src/', pathNot: '^src/client/' },
    },
    {
      name: 'nobody-needs-the-client',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/client/' },
      to: { path: '^src/client/' },
    },
    {
      name: 'command-talks-over-the-wire',
      severity: 'error',
      from: { path: '^src/cli/' },
      to: { path: '^src/', pathNot: '^src/(cli|contract)/' },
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
      to: { path: '^src/', pathNot: '^src/contract/' },
    },
    {
      name: 'console-talks-over-the-wire',
      severity: 'error',
      from: { path: '^console/' },
      to: { path: '^(src|test|bench)/', pathNot: '^src/contract/' },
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
      to: { path: '^(test|bench)/' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^src/client/dist/' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
  },
};
