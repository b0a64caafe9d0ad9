// Tests sdk/java on Spring Boot 3 and 4, and follows its README. Needs a build, Maven and the databases.
//
// Arguments go to one `mvn test`, and leave out the rest: `npm run test:java-sdk -- -pl core`.
// With ASSENT_RELEASE=VERSION, it only follows that release's README on this SDK.

import { join } from 'node:path';
import { startMariaDb, startMySql, startPostgreSql } from '../databases/index.ts';
import type { Stops } from './go-sdk/fixtures.ts';
import { followReadme } from './java-sdk/readme.ts';
import { readmeOf } from './java-sdk/release.ts';
import { run } from './java-sdk/run.ts';

const ROOT = join(import.meta.dirname, '../../..');
const DATABASES = { POSTGRESQL: startPostgreSql, MARIADB: startMariaDb, MYSQL: startMySql };

const given = process.argv.slice(2);

async function testSdk(stops: Stops): Promise<void> {
  const env: NodeJS.ProcessEnv = {
    ...process.env,
    ASSENT_NODE: join(ROOT, 'dist/server/assent-node.cjs'),
  };
  for (const [name, start] of Object.entries(DATABASES)) {
    const server = await start();
    if (server.kind === 'skipped') throw new Error(server.reason);
    stops.push(() => server.stop());
    env[`ASSENT_TEST_${name}`] = server.url;
  }
  const onBoot4 = [
    '-Pboot4',
    '-Dtest=bank.*Test,host.*Test,wiring.*Test,assent.spring.*Test',
    '-Dsurefire.failIfNoSpecifiedTests=false',
  ];
  for (const args of given.length > 0 ? [given] : [[], onBoot4])
    await run('mvn', ['-B', '-ntp', 'test', ...args], { cwd: join(ROOT, 'sdk/java'), env });
  if (given.length === 0) await followReadme(stops);
}

const stops: Stops = [];
try {
  const release = process.env['ASSENT_RELEASE'];
  await (release === undefined ? testSdk(stops) : followReadme(stops, readmeOf(release)));
} finally {
  for (const stop of stops.reverse()) await stop();
}
