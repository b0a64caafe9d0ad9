// The manual's blocks as they stand, each with its compiler or program. `-t go` runs one check.

import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blocksIn, type Check, checkOf, manualBlocks } from '../../support/manual.ts';
import { blocksInRelease, RELEASE } from '../../support/released-programs.ts';
import { checkJson, checkNginx, checkYaml } from './configuration.ts';
import { checkFeature } from './feature.ts';
import { checkGo } from './go.ts';
import { checkJava } from './java.ts';
import { checkPython } from './python.ts';
import { checkShell } from './shell.ts';
import type { Checker } from './sources.ts';
import { checkSql } from './sql.ts';
import { checkTypeScript } from './typescript.ts';

const CHECKERS: Readonly<Record<Check, Checker>> = {
  typescript: checkTypeScript,
  feature: checkFeature,
  go: checkGo,
  java: checkJava,
  python: checkPython,
  yaml: checkYaml,
  nginx: checkNginx,
  json: checkJson,
  sql: checkSql,
  shell: checkShell,
};

const BLOCKS = RELEASE === undefined ? manualBlocks() : blocksInRelease(RELEASE);

/** Each check must find these in the same run, which shows that it has looked. */
const MISTAKES = [
  ['ts', "import { createClient } from 'assent-client';"],
  ['ts', "import { createClient } from 'assent/client'; throw new FailureError('not imported');"],
  ['ts', 'const untyped = (parameter) => parameter;'],
  ['js', "await client.saga({ gdi: 'order-7' }).submit();"],
  ['js', 'const typed: number = 1;'],
  ['ts', "export { NOTHING } from '../../contract/endpoint.ts';", 'file: src/features/a/b.ts'],
  ['go', 'unused := client.RunSaga(ctx, 17, assent.Saga{})'],
  ['java', 'assent.saga(17);'],
  ['python', 'client.run_saga(17, [])'],
  ['yaml', 'node: { dataDirectory: data }'],
  ['yaml', 'targets: [{ target: "https://a.example", header: {} }]', 'credentials file'],
  ['yaml', 'imgae: { repository: a }', 'helm values'],
  ['yaml', 'settings: { node: { dataDirectory: data } }', 'helm values'],
  ['nginx', 'location / { proxy_buffer off; }'],
  ['json', '{ gid: 1 }'],
  ['sql', 'SELECT missing FROM nowhere;'],
  ['sql', '-- MySQL\nCREATE TABLE a (id BIGSERIAL);'],
  ['sh', 'echo "open'],
  ['sh', 'assent txn list --staus failed'],
  ['sh', 'assent-node --listen.htpPort 1'],
].flatMap(([language, text, comment = ''], at) =>
  blocksIn(`mistake-${at}.md`, `<!-- ${comment} -->\n~~~${language}\n${text}\n~~~`),
);

// The example of a feature is for contributors, so it is no program of a release's users.
const CHECKS = Object.entries(CHECKERS).filter(
  ([check]) => RELEASE === undefined || check !== 'feature',
);

// On an empty cache, Go first compiles gRPC and GORM.
it.each(CHECKS)('%s', { timeout: 600_000 }, async (check, checker) => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'assent-blocks-')));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const mistakes = MISTAKES.filter((block) => checkOf(block) === check);
  const blocks = BLOCKS.filter((block) => checkOf(block) === check);

  const problems = await checker([...blocks, ...mistakes], folder);

  expect(problems.filter((problem) => !problem.startsWith('mistake-')).join('\n')).toBe('');
  const missed = mistakes.filter(({ page }) => !problems.some((one) => one.startsWith(`${page}:`)));
  expect(mistakes).not.toEqual([]);
  expect(missed).toEqual([]);
});
