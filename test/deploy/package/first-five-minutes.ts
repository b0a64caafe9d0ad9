// Follows the first section of docs/tutorial.md in a project that has the package installed.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { freePorts } from '../../support/free-ports.ts';
import { start } from './installation.ts';
import { block, type } from './reader.ts';

const PAGE = 'docs/tutorial.md';

/** Returns the URL of the node, which runs until the test ends. */
export async function followFirstFiveMinutes(cwd: string, env = process.env): Promise<string> {
  const [http, grpc, peer] = (await freePorts(3)).map(String);
  const url = `http://127.0.0.1:${http}`;
  const program = block(PAGE, 'first').replace('http://127.0.0.1:36789', url);
  writeFileSync(join(cwd, 'order.mjs'), program);
  const [startNode, startProgram] = block(PAGE, 'first commands').split('\n');
  const settings = {
    ASSENT_LISTEN__HTTP_PORT: http,
    ASSENT_LISTEN__GRPC_PORT: grpc,
    ASSENT_LISTEN__PEER_PORT: peer,
    // The node is killed, and leaves its data behind.
    TMPDIR: cwd,
  };
  const inTerminal = (command = '') =>
    start(['bash', '-c', command], { cwd, env: { ...env, ...settings }, detached: true });
  const view = async () => (await fetch(`${url}/api/dtmsvr/queryWorkflow?gid=first-order`)).json();

  // The reader has forgotten the node.
  const first = inTerminal(startProgram);
  await first.says(`cannot poll the queue orders for workflows, and keeps trying: POST ${url}`);
  await inTerminal(startNode).says('Ctrl+C');
  await expect.poll(view, { timeout: 60_000 }).toMatchObject({ activity: 'sleeping' });
  expect(await first.says('Reserved')).toMatch(
    /^(assent: .*\n)+Reserved the book\.\n(assent: .*\n)*$/,
  );
  await first.stop('SIGINT');

  expect(await type(startProgram!, cwd, env)).toBe(block(PAGE, 'first output'));
  expect(await view()).toMatchObject({ status: 'failed', failure: { outcome: 'none' } });
  expect(await (await fetch(`${url}/transaction?gid=first-order`)).text()).toContain('/assets/');
  return url;
}
