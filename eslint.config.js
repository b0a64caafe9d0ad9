// The size limits, the determinism bans, and the rules of `strictTypeChecked` that need no types.
// Oxlint runs those that do (.oxlintrc.json) on the native compiler, which is many times faster.
import { readFileSync } from 'node:fs';
import tseslint from 'typescript-eslint';

const oxlint = JSON.parse(readFileSync(new URL('.oxlintrc.json', import.meta.url), 'utf8'));

/** A rule that needs types and is missing there stays on here, where it fails. So none is lost. */
const leftToOxlint = Object.fromEntries(
  Object.keys(oxlint.rules).map((name) => [
    name.replace('typescript/', '@typescript-eslint/'),
    'off',
  ]),
);

const deterministic = {
  'no-restricted-globals': [
    'error',
    'setTimeout',
    'setInterval',
    'setImmediate',
    'queueMicrotask',
    'process',
    'Buffer',
    'crypto',
    'performance',
    'console',
    'fetch',
  ],
  'no-restricted-properties': [
    'error',
    { object: 'Date', property: 'now' },
    { object: 'Math', property: 'random' },
  ],
  'no-restricted-syntax': [
    'error',
    {
      selector: 'NewExpression[callee.name="Date"][arguments.length=0]',
      message: 'wall clock in a pure folder',
    },
    { selector: 'AwaitExpression', message: 'a pure folder runs to completion' },
  ],
};

/** A Map that many short-lived objects pass through keeps them alive (src/base/slot-map.ts says why). */
const hotPath = {
  'no-restricted-syntax': [
    'error',
    {
      selector: 'PropertyDefinition > NewExpression[callee.name=/^(Map|Set|WeakMap|WeakSet)$/]',
      message:
        'What is held for each transaction, call or request belongs into a SlotMap. Where this holds few or long-lived objects, or no objects, say so and disable the rule.',
    },
  ],
};

export default tseslint.config(
  {
    ignores: [
      '**/dist',
      '{sdk,test}/**/target',
      '**/{.venv,venv}',
      'sdk/python',
      '.mutants',
      '.releases',
      'coverage',
      '**/*.config.*',
      '.dependency-cruiser.cjs',
      'test/support/fixtures',
      // Their packages are installed on demand.
      'bench/workflows/peers',
      'examples/nestjs',
      'test/sdk/host-application/app',
      'test/sdk/host-application/values.test.ts',
      'test/sdk/orms/generated',
    ],
  },
  {
    files: ['**/*.{ts,cts,mts,tsx}'],
    extends: [tseslint.configs.strictTypeChecked],
    languageOptions: {
      parserOptions: { tsconfigRootDir: import.meta.dirname },
    },
    rules: {
      ...leftToOxlint,
      // A port may be satisfied by an async function that happens not to wait.
      '@typescript-eslint/require-await': 'off',
      'max-lines-per-function': ['error', { max: 70, skipComments: true, skipBlankLines: true }],
      'max-lines': ['error', { max: 500, skipComments: true, skipBlankLines: true }],
      'max-params': ['error', 5],
      complexity: ['error', 20],
    },
  },
  {
    files: [
      'src/raft/core/**/*.ts',
      'src/engine/transaction/**/*.ts',
      'src/engine/patterns/**/*.ts',
      'src/engine/state/**/*.ts',
      'src/engine/{commands,descriptions,execution,wire,repairs,admin,authorization,machine}/**/*.ts',
      'src/features/*/{commands,members,outbox}.ts',
      'src/features/schedules/{advance,gaps,runs,schedule}.ts',
    ],
    rules: deterministic,
  },
  {
    files: [
      'src/engine/operations/{open-operations,waits}.ts',
      'src/server/participants/{deadlines,grpc/caller,http/caller}.ts',
      'src/engine/scheduler/{calls,driver,ready-queue,scheduler}.ts',
      'src/server/peer/forwarding.ts',
    ],
    rules: hotPath,
  },
  {
    files: ['src/client/**/*.ts', 'src/testing/**/*.ts', 'src/shared/**/*.ts'],
    ignores: ['src/client/core/realms.ts', 'src/shared/credentials/**'],
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector:
            'BinaryExpression[operator="instanceof"][right.name=/^(Error|AggregateError|Promise|Uint8Array|Date)$/]',
          message:
            'This is false for a value of another realm, as under Jest. Use client/core/realms.ts.',
        },
      ],
    },
  },
  {
    files: ['test/**/*.ts', '.ci/*.ts', 'bench/**/*.ts'],
    rules: {
      'max-lines-per-function': 'off',
      'max-lines': 'off',
      '@typescript-eslint/no-non-null-assertion': 'off',
    },
  },
  {
    // Counts every line. Split a longer file by topic.
    files: ['test/**/*.ts', '.ci/*.ts'],
    rules: { 'max-lines': ['error', { max: 500 }] },
  },
);
