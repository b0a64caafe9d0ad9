// Runs the pytest suite of sdk/python, which also follows its README. Needs a build, the databases
// and the virtual environment of sdk/python/tests/install.sh.
//
// Arguments go to pytest: `npm run test:python-sdk -- -k django`.
// With ASSENT_RELEASE=VERSION, it runs only the programs of that release's README and guide.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PYTHON, PYTHON_SDK } from '../../support/python.ts';
import { commitOf } from '../../support/releases.ts';
import { startMariaDb, startMeasuredPostgreSql } from '../databases/index.ts';
import type { Stops } from './go-sdk/fixtures.ts';

const DATABASES = { POSTGRESQL: startMeasuredPostgreSql, MARIADB: startMariaDb };

const stops: Stops = [];
try {
  const env: NodeJS.ProcessEnv = {
    ...process.env,
    ASSENT_NODE: join(import.meta.dirname, '../../../dist/server/assent-node.cjs'),
    PYTHONPATH: join(PYTHON_SDK, 'src'),
  };
  const release = process.env['ASSENT_RELEASE'];
  const files = release === undefined ? [] : ['tests/test_readme.py', 'tests/test_guide.py'];
  if (release !== undefined) {
    const folder = mkdtempSync(join(tmpdir(), 'assent-python-release-'));
    stops.push(() => rm(folder, { recursive: true }));
    const archive = ['archive', commitOf(release), 'README.md', 'docs'];
    const input = execFileSync('git', archive, { cwd: PYTHON_SDK });
    execFileSync('tar', ['-x', '-C', folder], { input });
    env['ASSENT_PYTHON_PROGRAMS'] = folder;
  }
  for (const [name, start] of Object.entries(DATABASES)) {
    const server = await start();
    if (server.kind === 'skipped') throw new Error(server.reason);
    stops.push(() => server.stop());
    env[`ASSENT_TEST_${name}`] = server.url;
  }
  const args = ['-m', 'pytest', '-p', 'assent.testing', ...files, ...process.argv.slice(2)];
  const pytest = spawn(PYTHON, args, { cwd: PYTHON_SDK, env, stdio: 'inherit' });
  await once(pytest, 'exit');
  process.exitCode = pytest.exitCode ?? 1;
} finally {
  for (const stop of stops.reverse()) await stop();
}
