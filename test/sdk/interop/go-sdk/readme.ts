// Follows sdk/go/README.md in an empty folder outside the checkout, as a new user would.

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { freePort } from '../../../support/free-ports.ts';
import { blocksOf, ROOT } from '../../../support/pattern-pages.ts';
import { startPostgreSql } from '../../databases/index.ts';
import type { Stops } from './fixtures.ts';

const BLOCKS = blocksOf('../../sdk/go/README.md');
const COMMAND_MS_MAX = 10 * 60_000;

function blockIn(blocks: typeof BLOCKS, comment: string): string {
  const found = blocks.find((one) => one.comment === comment);
  assert.ok(found, `the README has no block "${comment}"`);
  return found.text;
}

/** Returns the folder of the program. `program` has the blocks of this README, or of an earlier release's. */
export async function followReadme(stops: Stops, program = BLOCKS): Promise<string> {
  const block = (comment: string): string => blockIn(program, comment);
  const home = mkdtempSync(join(tmpdir(), 'assent-go-readme-'));
  stops.push(() => rmSync(home, { recursive: true }));
  const [cwd, bin] = [join(home, 'payouts'), join(home, 'bin')];
  for (const folder of [cwd, bin]) mkdirSync(folder);
  cpSync(join(ROOT, 'sdk/go'), join(home, 'assent/sdk/go'), { recursive: true });
  symlinkSync(join(ROOT, 'dist/cli/main.js'), join(bin, 'assent'));
  symlinkSync(join(ROOT, 'dist/server/assent-node.cjs'), join(bin, 'assent-node'));
  const postgres = await startPostgreSql();
  if (postgres.kind === 'skipped') throw new Error(postgres.reason);
  stops.push(() => postgres.stop());
  const httpPort = await freePort();
  const env = {
    ...process.env,
    PATH: `${bin}:${process.env['PATH']}`,
    PORT: String(await freePort()),
    ASSENT: join(home, 'assent'),
    ASSENT_URL: `http://127.0.0.1:${httpPort}`,
    DATABASE_URL: postgres.url,
    TEST_DATABASE_URL: postgres.url,
  };
  const shell = (script: string): string =>
    execFileSync('bash', ['-ec', script], { cwd, env, encoding: 'utf8', timeout: COMMAND_MS_MAX });

  async function start(script: string, ready: RegExp): Promise<void> {
    const child = spawn('bash', ['-ec', script], {
      cwd,
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const exited = once(child, 'exit');
    stops.push(() => child.kill('SIGKILL') && exited);
    for await (const line of createInterface(child.stdout))
      if (ready.test(line)) return void child.stdout.resume();
    assert.fail(`it has ended: ${script}`);
  }

  shell(block('setup'));
  for (const { comment, text } of program)
    if (comment.startsWith('file: ')) writeFileSync(join(cwd, comment.slice(6)), text);
  assert.equal(shell('gofmt -d .'), '');
  const ports = `--listen.httpPort ${httpPort} --listen.grpcPort 0 --listen.peerPort 0`;
  await start(`exec assent-node --dev ${ports} --node.dataDir ../data`, /HTTP API/);
  await start(block('start'), /^ready/);
  assert.equal(shell(block('run')), block('prints'));
  const forged = 'internal/credit?gid=payout-1&trans_type=workflow&branch_id=debit&op=rollback';
  const status = `curl -so /dev/null -w '%{http_code}' -d '{"cents":1}' "127.0.0.1:$PORT/${forged}"`;
  assert.equal(shell(status), '404');
  assert.match(shell(block('test')), /^PASS$/m);
  return cwd;
}
