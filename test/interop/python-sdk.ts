// Runs the pytest suite of sdk/python, which also follows its README. Needs a build, the databases
// and the virtual environment of sdk/python/tests/install.sh.
//
// Arguments go to pytest: `npm run test:python-sdk -- -k django`.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { startMariaDb, startMeasuredPostgreSql } from '../databases/index.ts';
import { PYTHON, PYTHON_SDK } from '../helpers/python.ts';
import type { Stops } from './go-sdk/fixtures.ts';

const DATABASES = { POSTGRESQL: startMeasuredPostgreSql, MARIADB: startMariaDb };

const stops: Stops = [];
try {
  const env: NodeJS.ProcessEnv = {
    ...process.env,
    ASSENT_NODE: join(import.meta.dirname, '../../dist/server/assent-node.cjs'),
    PYTHONPATH: join(PYTHON_SDK, 'src'),
  };
  for (const [name, start] of Object.entries(DATABASES)) {
    const server = await start();
    if (server.kind === 'skipped') throw new Error(server.reason);
    stops.push(() => server.stop());
    env[`ASSENT_TEST_${name}`] = server.url;
  }
  const args = ['-m', 'pytest', '-p', 'assent.testing', ...process.argv.slice(2)];
  const pytest = spawn(PYTHON, args, { cwd: PYTHON_SDK, env, stdio: 'inherit' });
  await once(pytest, 'exit');
  process.exitCode = pytest.exitCode ?? 1;
} finally {
  for (const stop of stops.reverse()) await stop();
}
