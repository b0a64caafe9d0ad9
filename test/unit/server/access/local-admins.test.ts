// Who is an admin without credentials, with real processes of other users at the other end.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ruleOf, SocketOwners } from '../../../../src/server/access/index.ts';
import { LocalAdmins } from '../../../../src/server/access/local-admins.ts';
import { socketAddressOf } from '../../../../src/server/access/socket-table.ts';
import { configWith, testApi } from '../fakes.ts';
import { authorizerWith } from './authorizers.ts';

const NOBODY = 65_534;

async function listen(host = '127.0.0.1') {
  const server = createServer().listen(0, host);
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const accepted = once(server, 'connection').then(([socket]: Socket[]) => {
    onTestFinished(() => void socket!.destroy());
    return socket!.on('error', () => undefined);
  });
  return { port: (server.address() as AddressInfo).port, accepted };
}

function run(uid: number, script: string) {
  const child = spawn(process.execPath, ['-e', script], { uid, cwd: '/' });
  onTestFinished(() => void child.kill());
  return child;
}

const dial = (port: number) => `net.connect(${port}, '127.0.0.1').on('error', () => {})`;

describe.runIf(process.platform === 'linux')('the owner of a connection', () => {
  it.each(['127.0.0.1', '::ffff:127.0.0.1'])(
    'is trusted if it is this user, at %s',
    async (host) => {
      const { port, accepted } = await listen(host);
      const client = connect(port, '127.0.0.1');
      onTestFinished(() => void client.destroy());
      expect(await new SocketOwners().check(await accepted)).toBeUndefined();
    },
  );

  describe.runIf(process.geteuid?.() === 0)('with other users', () => {
    it('is not trusted if it is another user', async () => {
      const { port, accepted } = await listen();
      run(NOBODY, dial(port));
      expect(await new SocketOwners().check(await accepted)).toContain(`the user ${NOBODY}`);
    });

    it.each([
      [NOBODY, expect.stringContaining('as a proxy does')],
      [0, undefined],
    ])('of a proxy of root depends on the client of that: user %i', async (uid, expected) => {
      const { port, accepted } = await listen();
      const proxy = run(
        0,
        `const s = net.createServer((c) => c.pipe(${dial(port)})).listen(0, '127.0.0.1', () => console.log(s.address().port + ''))`,
      );
      run(uid, dial(Number(String(await once(proxy.stdout, 'data')))));
      expect(await new SocketOwners().check(await accepted)).toEqual(expected);
    });
  });
});

describe('a table of sockets', () => {
  const ends = {
    remoteAddress: '127.0.0.1',
    remotePort: 5_000,
    localAddress: '127.0.0.1',
    localPort: 80,
  };
  const socket = new Socket();
  for (const [name, value] of Object.entries(ends)) Object.defineProperty(socket, name, { value });
  const row = (local: string, remote: string, state: string, uid: number, inode: number) =>
    `0: ${local} ${remote} ${state} 0:0 0:0 0 ${uid} 0 ${inode} 1\n`;
  const client = (uid: number, inode: number) =>
    row(socketAddressOf('127.0.0.1', 5_000), socketAddressOf('127.0.0.1', 80), '01', uid, inode);

  function procWith(table: string | undefined, inodes: readonly number[] = []): SocketOwners {
    const proc = mkdtempSync(join(tmpdir(), 'assent-proc-'));
    onTestFinished(() => rmSync(proc, { recursive: true }));
    for (const folder of ['net', '0/fd']) mkdirSync(join(proc, folder), { recursive: true });
    if (table !== undefined) writeFileSync(join(proc, 'net/tcp'), table);
    for (const inode of inodes) symlinkSync(`socket:[${inode}]`, join(proc, `0/fd/${inode}`));
    return new SocketOwners(proc, 1_000);
  }

  it('trusts root and the user of the node', async () => {
    expect(await procWith(client(0, 7)).check(socket)).toBeUndefined();
    expect(await procWith(client(1_000, 7)).check(socket)).toBeUndefined();
    expect(await procWith(client(1_001, 7)).check(socket)).toContain('the user 1001');
  });

  it('does not take a closed socket for one of root', async () => {
    expect(await procWith(client(0, 0)).check(socket)).toContain('could not find out');
  });

  it('refuses only the process that serves another machine', async () => {
    const table =
      client(0, 7) +
      row(socketAddressOf('0.0.0.0', 443), socketAddressOf('0.0.0.0', 0), '0A', 0, 8) +
      row(socketAddressOf('192.0.2.1', 443), socketAddressOf('192.0.2.2', 6_000), '01', 0, 9);
    expect(await procWith(table, [7, 8, 9]).check(socket)).toContain('as a proxy does');
    expect(await procWith(table, [7]).check(socket)).toBeUndefined();
  });

  it('names the way out where there is none', async () => {
    expect(await procWith(undefined).check(socket)).toContain('security.localAdmins');
  });
});

it('a loopback client is not local before its owner has been looked up', async () => {
  const locals = new LocalAdmins(configWith({}), async () => undefined);
  const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: '127.0.0.1' });
  const head = { socket, headers: { host: 'localhost' } };
  expect(locals.denialOf(head)).toContain('not known');
  const looking = locals.lookUp(head);
  expect(locals.denialOf(head)).toContain('not known');
  await looking;
  expect(locals.denialOf(head)).toBeUndefined();
});

describe('a loopback client whose owner is not trusted', () => {
  it('is no admin, but may use the open routes', async () => {
    const { ask } = authorizerWith({}, 'another user');
    expect(await ask('POST /v1/tokens', {}, '127.0.0.1')).toBe('UNAUTHENTICATED');
    expect(await ask('POST /api/dtmsvr/submit', {}, '127.0.0.1')).toBe('anonymous');
  });

  it('is held to the address lists and the rates', async () => {
    const twice = async (flags: Record<string, string>, objection?: string) => {
      const { ask } = authorizerWith(flags, objection);
      await ask('GET /v1/node', {}, '127.0.0.1');
      return ask('GET /v1/node', {}, '127.0.0.1');
    };
    for (const [flags, code] of [
      [{ 'security.deniedAddresses': '127.0.0.1' }, 'FORBIDDEN'],
      [{ 'security.addressRequestsPerSecond': '1' }, 'RATE_LIMITED'],
    ] as const) {
      expect([await twice(flags, 'another user'), await twice(flags)]).toEqual([code, 'anonymous']);
    }
  });
});

describe('a request through a proxy of a trusted user', () => {
  const QUERY = '?gid=g&trans_type=saga&branch_id=01&op=action';

  it.each([{ httpVersion: '1.0' }, { url: `/v1/tokens${QUERY}` }])(
    'is no admin with %o',
    async (more) => {
      const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: '127.0.0.1' });
      const head = { socket, headers: { host: 'localhost' }, ...more };
      const verdict = await authorizerWith().authorizer.decide(ruleOf('POST', '/v1/tokens'), head);
      expect(verdict).toMatchObject({ code: 'UNAUTHENTICATED' });
    },
  );

  it('is known as a call by its query when the proxy has replaced its headers', async () => {
    const { api } = testApi();
    const { port } = await api.listen({ host: '127.0.0.1', port: 0 });
    onTestFinished(() => api.close());
    const codeOf = async (path: string) =>
      (await fetch(`http://127.0.0.1:${port}${path}${QUERY}`, { method: 'POST' })).headers.get(
        'assent-code',
      );
    expect(await codeOf('/api/dtmsvr/submit')).toBe('OWN_CALL');
    expect(await codeOf('/api/ping')).toBeNull();
  });
});
