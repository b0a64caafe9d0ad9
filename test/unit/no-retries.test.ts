// No test is retried: a failure that comes only now and then may be a race in the product.

import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');

/** The `retry` of a workflow's step is another option: an object without `count`. */
const VITEST_RETRIES = [
  /\bretry: (\d|\{[^}]*\bcount\b)/,
  /(\b(it|test|describe|suite)(\.\w+)*|\))\(\s*(['"`]).*\4,\s*\{[^{}]*\bretry\b/,
  /(vitest\b.*|')--retry[='. ]/,
];

const hasRetry = (text: string): boolean => VITEST_RETRIES.some((form) => form.test(text));
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

it("no test, script or configuration uses Vitest's retry", () => {
  const files = ['test', '.ci']
    .flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map((file) =>
        join(folder, file),
      ),
    )
    .filter((file) => file.endsWith('.ts') && !file.includes('node_modules'))
    .filter((file) => file !== relative(ROOT, import.meta.filename));
  expect([...files, 'package.json'].filter((file) => hasRetry(read(file)))).toEqual([]);
  const configuration = ['vitest.config.ts', ...files.filter((file) => file.startsWith('.ci/'))];
  expect(configuration.filter((file) => /\bretry\s*[:,}]/.test(read(file)))).toEqual([]);
});

it.each([
  ['const OPTIONS = { retry: 2 };', true],
  ['const OPTIONS = { retry: { delay: 5, count: 2 } };', true],
  ["describe.concurrent('a', { timeout, retry }, run);", true],
  ["it.each(cases)(\n  'a',\n  { retry: TRIES },", true],
  ['vitest run --retry=2', true],
  ["flow.call('a', { url, retry: { maxAttempts: 2 } });", false],
])('%j is a retry: %s', (text, expected) => {
  expect(hasRetry(text)).toBe(expected);
});
