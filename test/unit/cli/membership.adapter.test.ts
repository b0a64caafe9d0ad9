// The preview of assent member apply.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../support/command.ts';

async function preview(list: string) {
  const members = ['a:1', 'b:1', 'c:1'].map((address) => ({ address }));
  const server = createServer((_request, response) => {
    response.end(JSON.stringify({ clusterId: 'ours', members }));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return assent(`member apply ${list} --dry-run --json`, { ASSENT_ENDPOINTS: `127.0.0.1:${port}` });
}

it.each([
  ['a:1 b:1', 'declare 3 to 9 addresses, not 2'],
  ['a:1 b:1 A.:1', 'A.:1 is named twice'],
  ['a b c', 'must be the host:port'],
  ['a:1,b:1,c:1', 'must be the host:port'],
  ['a:1 b:1 https://c:1', 'must be the host:port'],
  ['a:1 b:1 c:65536', 'must be the host:port'],
])('rejects %s', async (list, problem) => {
  const { code, stderr } = await preview(list);
  expect(code).toBe(2);
  expect(stderr).toContain(problem);
});

it('does not take another spelling of a member for a change', async () => {
  const { stdout } = await preview('A:1 b.:1 [::3]:1');
  expect(stdout).toContain(
    'It will add the empty nodes at [::3]:1. It will permanently remove the members at c:1.',
  );
});
