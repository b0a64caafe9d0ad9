// TLS on the ports of the APIs: whom they let in, their limits, and files that change.

import { once } from 'node:events';
import { chmodSync, rmSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { type AddressInfo, connect as connectPlain } from 'node:net';
import { type ConnectionOptions, connect } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createClient } from '../../../../src/client/index.ts';
import { HttpsServer } from '../../../../src/server/http/https.ts';
import { Connections } from '../../../../src/server/listener/listening.ts';
import { Metrics } from '../../../../src/server/metrics/index.ts';
import { Certificates, REJECTIONS } from '../../../../src/server/tls/index.ts';
import { Keyring } from '../../../../src/server/tls/keyring.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { masked } from '../../../support/wording.ts';
import { certificatesWith, configWith, RecordingLog } from '../../../unit/server/fakes.ts';
import { startCluster } from '../../../unit/server/real-nodes.ts';
import { newAuthority, PemFiles } from '../lib/ca.ts';
import { heardUntilClosed, trickleUntilClosed } from '../lib/sockets.ts';

const [own, other] = [newAuthority(), newAuthority()];
const host = '127.0.0.1';
const DAY_MS = 86_400_000;
const REQUEST = 'GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n';
const LAST_REQUEST = REQUEST.replace('host', 'connection: close\r\nhost');

async function started(flags: Readonly<Record<string, string>> = {}) {
  const cluster = await startCluster([], { ...new PemFiles('tls', own.api).flags, ...flags });
  onTestFinished(cluster.close);
  const { config, node } = await cluster.startAnother({ 'cluster.join': 'true' });
  const ask = (options: ConnectionOptions) =>
    heardUntilClosed(
      connect(config.listen.httpPort, host, { ...options, ca: own.api.ca }),
      LAST_REQUEST,
    );
  return { ...config.listen, node, ask };
}

describe('HTTPS', () => {
  it('tells clients why they are rejected', async () => {
    const { ask, httpPort } = await started();
    expect(await ask(own.client)).toMatch(/^HTTP\/1.1 200/);
    for (const [options, reason] of [
      [{}, REJECTIONS.no_certificate],
      [other.client, REJECTIONS.untrusted],
      [own.api, REJECTIONS.wrong_purpose],
    ] as const) {
      const answer = await ask(options);
      expect(answer).toMatch(/^HTTP\/1.1 401/);
      expect(answer).toContain(reason);
    }
    expect(await heardUntilClosed(connectPlain(httpPort, host), REQUEST)).toContain(
      'write https://',
    );
  });

  it('lets in clients without a certificate where it is optional, but none with a bad one', async () => {
    const { ask } = await started({ 'tls.clientCertificates': 'optional' });
    expect(await ask({})).toMatch(/^HTTP\/1.1 200/);
    expect(await ask(other.client)).toMatch(/^HTTP\/1.1 401/);
  });

  it('tells a browser that opens the console to stay with it, unless the host is localhost', async () => {
    const { httpPort } = await started();
    const pageOf = (name: string) =>
      heardUntilClosed(
        connect(httpPort, host, own.client),
        LAST_REQUEST.replace('/livez', '/').replace('localhost', name),
      );
    expect(await pageOf('assent.example')).toContain('strict-transport-security: max-age=');
    expect(await pageOf('localhost:36789')).not.toContain('strict-transport-security');
  });

  it('takes TLS 1.2 only with modern ciphers, and resumes no session', async () => {
    const { ask, httpPort } = await started();
    const older = { ...own.client, maxVersion: 'TLSv1.2' } as const;
    expect(await ask(older)).toMatch(/^HTTP\/1.1 200/);
    expect(await ask({ ...older, ciphers: 'ECDHE-ECDSA-AES128-SHA256' })).toBe('');
    const first = connect(httpPort, host, own.client);
    const [[session]] = await Promise.all([
      once(first, 'session') as Promise<[Buffer]>,
      heardUntilClosed(first, LAST_REQUEST),
    ]);
    expect(await ask({ session })).toMatch(/^HTTP\/1.1 401/);
  });

  it('ends a request whose headers never end', async () => {
    const { httpPort } = await started({ 'api.headersTimeoutMs': '200' });
    // The handshake has the same limit, but on a timer of its own.
    holdTimers((delayMs) => delayMs === 200);
    const heard = await heardUntilClosed(connect(httpPort, host, own.client), 'GET / HTTP/1.1\r\n');
    expect(heard).toMatch(/^HTTP\/1.1 408/);
  });
});

it('the gRPC port closes a connection that sends frames without calls', async () => {
  const { grpcPort } = await started();
  const socket = connect(grpcPort, host, { ...own.client, ALPNProtocols: ['h2'] });
  const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';
  // Of a type that HTTP/2 does not know, and so ignores.
  const frame = `\0\x40\0\x7f\0\0\0\0\0${'x'.repeat(0x4000)}`;
  expect(await heardUntilClosed(socket, preface + frame.repeat(200))).not.toBe('');
});

it.each(['http', 'grpc'] as const)(
  'our client sends nothing by %s to an address that the certificate lacks',
  async (protocol) => {
    const { httpPort, grpcPort } = await started({ 'listen.host': '127.0.0.2' });
    const endpoint =
      protocol === 'http' ? `https://127.0.0.2:${httpPort}` : `127.0.0.2:${grpcPort}`;
    // The pause leaves no time for a second attempt.
    const oneAttempt = { pauseMs: DAY_MS, pauseMsMax: DAY_MS };
    const client = createClient({
      ...oneAttempt,
      protocol,
      endpoints: [endpoint],
      tls: own.client,
    });
    onTestFinished(() => client.close());
    const asked = client.newGid();
    await expect(asked).rejects.toThrow('does not match');
    await expect(asked).rejects.toMatchObject({ outcome: 'none' });
  },
);

describe.each(['httpPort', 'grpcPort'] as const)(
  'a handshake that never ends at the %s',
  (name) => {
    it('is closed, although bytes keep coming', async () => {
      const node = await started({ 'api.headersTimeoutMs': '100' });
      await trickleUntilClosed(connectPlain(node[name], host));
    });

    it('makes room for a new client, and does not hold up a stop', async () => {
      const longTimeouts = { 'api.headersTimeoutMs': '1h', 'api.receiveTimeoutMs': '1h' };
      const { node, [name]: port } = await started({ ...longTimeouts, 'api.connectionsMax': '1' });
      const stalled = connectPlain(port, host);
      await once(stalled, 'connect');
      const madeRoom = trickleUntilClosed(stalled);
      const client = connect(port, host, { ...own.client, ALPNProtocols: ['h2', 'http/1.1'] });
      const idle = heardUntilClosed(client);
      await Promise.all([madeRoom, once(client, 'session')]);
      const last = trickleUntilClosed(connectPlain(port, host));
      await idle;
      await Promise.all([node.stop(), last]);
    });
  },
);

function watched() {
  const files = new PemFiles('tls', own.api);
  const parts = {
    clock: new ManualClock(),
    logger: new RecordingLog(),
    metrics: new Metrics('v0'),
  };
  parts.clock.wallOffsetMs = Date.now();
  const certificates = new Certificates(configWith(files.flags), parts);
  certificates.start();
  return { ...parts, files, certificates, keyring: certificates.keyrings[0]! };
}

describe('files that change', () => {
  it('are used without being asked for, but not while they are still changing', async () => {
    const { files, clock, keyring } = watched();
    const before = keyring.material;
    files.write(other.api);
    await clock.advance(2_000);
    files.write({ ca: other.api.ca + own.api.ca });
    await clock.advance(2_000);
    expect(keyring.material).toBe(before);
    await clock.advance(2_000);
    expect(keyring.material.trustedCas).toHaveLength(2);
    expect(String(keyring.material.pem.certificates)).toBe(other.api.cert);
  });

  it.each([
    ['a certificate without its key', { cert: other.api.cert }, 'mismatch'],
    ['half a key', { key: own.api.key.slice(0, 100) }, 'must hold a private key'],
    ['no authority', { ca: '' }, 'holds no certificate'],
    ['half an authority', { ca: other.api.ca + own.api.ca.slice(0, 200) }, 'is truncated'],
    ['three bytes of an authority', { ca: `${other.api.ca}---` }, 'is truncated'],
    ['a damaged authority', { ca: own.api.ca.replace('MII', 'AAA') }, 'damaged'],
    ['a missing file', undefined, 'cannot be read'],
  ])('are left aside with %s, which would refuse a start', async (_name, pems, words) => {
    const { files, clock, keyring, logger, metrics } = watched();
    const before = keyring.material;
    if (pems === undefined) rmSync(files.path('key'));
    else files.write(pems);
    await clock.advance(10_000);
    expect(keyring.material).toBe(before);
    expect(keyring.problem).toContain(words);
    expect(logger.records).toMatchObject([{ level: 'error', fields: { reason: keyring.problem } }]);
    expect(await metrics.text()).toContain('assent_tls_files_usable{use="api"} 0');
    expect(() => certificatesWith(files.flags)).toThrow(words);
    files.write(own.api);
    await clock.advance(4_000);
    expect(await metrics.text()).toContain('assent_tls_files_usable{use="api"} 1');
  });

  it('are used only while their certificate is valid', async () => {
    const { files, clock, keyring } = watched();
    const problemAfter = async (days: number) => {
      clock.wallOffsetMs += days * DAY_MS;
      await clock.advance(4_000);
      return keyring.problem;
    };
    files.write(other.api);
    expect(masked(await problemAfter(-1))).toMatchInlineSnapshot(
      `"tls.certificatesFile (TMP/FOLDER/cert) is not valid before TIME"`,
    );
    expect(await problemAfter(1)).toBeUndefined();
    expect(masked(await problemAfter(31))).toMatchInlineSnapshot(
      `"tls.certificatesFile (TMP/FOLDER/cert) expired on TIME"`,
    );
  });
});

/** A server whose answers the test gives. */
async function served(sendTimeoutMs: number) {
  const { certificates, clock } = watched();
  const connections = new Connections<IncomingMessage>({
    connectionsMax: 9,
    sendTimeoutMs,
  });
  const server = new HttpsServer({}, certificates.http!, connections, (request) =>
    connections.requestBegan(request.socket, request),
  );
  server.on('connection', (socket) => connections.accept(socket));
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => void server.close());
  const open = async () => {
    const socket = connect((server.address() as AddressInfo).port, host, own.client);
    const heard = heardUntilClosed(socket);
    await once(socket, 'session');
    // Node does not send what is written while it tells of a session.
    await new Promise(setImmediate);
    const ask = async () => {
      socket.write(REQUEST);
      return (await once(server, 'request'))[1] as ServerResponse;
    };
    return { socket, heard, ask };
  };
  return { open, clock };
}

it('a client that does not read its answer is disconnected', async () => {
  const { socket, ask } = await (await served(100)).open();
  socket.pause();
  await once((await ask()).end(Buffer.alloc(32 * 1_024 * 1_024)).req.socket, 'close');
  socket.destroy();
});

it('the connections of a client whose certificate expires end, each in its own time', async () => {
  const { open, clock } = await served(DAY_MS);
  const [idle, busy, endless] = [await open(), await open(), await open()];
  await clock.advance(70_000);
  await endless.ask();
  clock.wallOffsetMs += DAY_MS;
  await clock.advance(2_000);
  const response = await busy.ask();
  await clock.advance(10_000);
  expect(await idle.heard).toBe('');
  response.end();
  expect(await busy.heard).toMatch(/^HTTP\/1.1 200.*connection: close/s);
  await clock.advance(60_000);
  expect(await endless.heard).toBe('');
});

it('a retired connection ends after a submit', async () => {
  const watch = vi.spyOn(Keyring.prototype, 'watch');
  onTestFinished(() => watch.mockRestore());
  const { httpPort } = await started();
  const socket = connect(httpPort, host, { ...own.client, ca: own.api.ca });
  onTestFinished(() => void socket.destroy());
  const ask = async (): Promise<string> => {
    socket.write(
      'POST /api/dtmsvr/submit HTTP/1.1\r\nhost: localhost\r\ncontent-length: 2\r\n\r\n{}',
    );
    return String(await once(socket, 'data'));
  };
  expect(await ask()).toContain('keep-alive');
  expect(await ask()).toContain('keep-alive');
  for (const [, , , retire] of watch.mock.calls) retire(false);
  expect(await ask()).toContain('connection: close');
});

describe('a start is refused', () => {
  const strict = { 'security.profile': 'strict', 'listen.host': '0.0.0.0' };

  it('with a certificate and no key', () => {
    expect(() => configWith({ 'tls.certificatesFile': 'a.pem' })).toThrow(
      'tls.certificatesFile ("a.pem") and tls.privateKeyFile ("") must be set together',
    );
  });

  it('under the strict profile with a key that everybody can read', () => {
    const files = new PemFiles('tls', own.api);
    certificatesWith({ ...strict, ...files.flags });
    chmodSync(files.path('key'), 0o644);
    certificatesWith(files.flags);
    expect(() => certificatesWith({ ...strict, ...files.flags })).toThrow('chmod o-r');
  });

  it('under the strict profile with plain text that other machines can reach', () => {
    const flags = { ...strict, ...new PemFiles('tls', own.api).flags };
    const peers = { 'listen.peerHost': '0.0.0.0', 'security.insecurePeers': 'true' };
    expect(() => configWith(strict)).toThrow('set tls.certificatesFile');
    expect(() => configWith({ ...flags, 'tls.apis': 'grpc' })).toThrow(
      /listen\.host.*security\.profile.*tls\.apis/,
    );
    expect(() => configWith({ ...flags, ...peers })).toThrow('set peerTls.certificatesFile');
  });
});
