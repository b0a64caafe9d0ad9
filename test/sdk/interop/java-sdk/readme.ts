// Follows sdk/java/README.md in an empty folder outside the checkout, as a new user would.

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import pg from 'pg';
import { freePort } from '../../../support/free-ports.ts';
import { type Block, blocksIn, ROOT } from '../../../support/manual.ts';
import { startPostgreSql } from '../../databases/index.ts';
import type { Stops } from '../go-sdk/fixtures.ts';
import { run } from './run.ts';

const REQUESTS_MS_MAX = 3 * 60_000;

function textIn(blocks: readonly Block[], comment: string): string {
  const found = blocks.find((one) => one.comment === comment);
  assert.ok(found, `the README has no block "${comment}"`);
  return found.text;
}

/** Has the SDK's sources, the two programs, and the project with the README's files. */
function newHome(blocks: readonly Block[]): string {
  const home = mkdtempSync(join(tmpdir(), 'assent-java-readme-'));
  cpSync(join(ROOT, 'sdk/java'), join(home, 'assent/sdk/java'), {
    recursive: true,
    filter: (path) => basename(path) !== 'target',
  });
  mkdirSync(join(home, 'bin'));
  symlinkSync(join(ROOT, 'dist/cli/main.js'), join(home, 'bin/assent'));
  symlinkSync(join(ROOT, 'dist/server/assent-node.cjs'), join(home, 'bin/assent-node'));
  for (const { comment, text } of blocks.filter((one) => one.comment.startsWith('file: '))) {
    const path = join(home, 'bank', comment.slice('file: '.length));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  return home;
}

async function balancesIn(url: string): Promise<unknown> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  const query = 'SELECT id, cents::int FROM account ORDER BY id';
  return (await client.query(query).finally(() => client.end())).rows;
}

/** `markdown` replaces today's README. */
export async function followReadme(stops: Stops, markdown?: string): Promise<void> {
  const blocks = blocksIn('sdk/java/README.md', markdown);
  const block = (comment: string): string => textIn(blocks, comment);
  const home = newHome(blocks);
  stops.push(() => rmSync(home, { recursive: true }));
  const postgres = await startPostgreSql();
  if (postgres.kind === 'skipped') throw new Error(postgres.reason);
  stops.push(() => postgres.stop());
  const httpPort = await freePort();
  const options = {
    cwd: join(home, 'bank'),
    env: {
      ...process.env,
      PATH: `${join(home, 'bin')}:${process.env['PATH']}`,
      PORT: String(await freePort()),
      ASSENT: join(home, 'assent'),
      ASSENT_URL: `http://127.0.0.1:${httpPort}`,
      SPRING_DATASOURCE_URL: `jdbc:postgresql://127.0.0.1:${postgres.port}/${postgres.database}`,
      SPRING_DATASOURCE_USERNAME: postgres.user,
      SPRING_DATASOURCE_PASSWORD: postgres.password,
    },
  };

  async function start(command: string, ready: RegExp): Promise<void> {
    const child = spawn('bash', ['-ec', `exec ${command}`], {
      ...options,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const exited = once(child, 'exit');
    stops.push(() => child.kill('SIGKILL') && exited);
    for await (const line of createInterface(child.stdout)) {
      if (ready.test(line)) return void child.stdout.resume();
    }
    assert.fail(`it has ended: ${command}`);
  }

  // The build also runs the README's tests.
  await run('bash', ['-ec', block('setup') + block('build')], options);
  const ports = `--listen.httpPort ${httpPort} --listen.grpcPort 0 --listen.peerPort 0`;
  const keys = '--participants.signingKeysFile cluster-keys.json';
  await start(`assent-node --dev ${keys} ${ports} --node.dataDir ../data`, /HTTP API/);
  await start(block('start'), /Started Bank/);
  const printed = execFileSync('bash', ['-ec', block('run')], {
    ...options,
    encoding: 'utf8',
    timeout: REQUESTS_MS_MAX,
  });
  assert.equal(printed, block('prints'));
  assert.deepEqual(await balancesIn(postgres.url), [
    { id: 'alice', cents: 7000 },
    { id: 'bob', cents: 3000 },
  ]);
  console.log('The README works.');
}
