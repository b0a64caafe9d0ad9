// Requests that are written later than they were checked: by a TLS thread, or by node:http2.

import { randomBytes } from 'node:crypto';
import { createServer as createPlainServer, createSecureServer } from 'node:http2';
import type { LookupFunction, Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { createServer } from 'node:tls';
import { setEnvironmentData } from 'node:worker_threads';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { CallOutcome } from '../../../../src/engine/targets/index.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  HttpCaller,
} from '../../../../src/server/participants/index.ts';
import { WriteGate } from '../../../../src/server/threads/index.ts';
import { STUCK_MS } from '../../../../src/server/threads/watchdog.ts';
import { served, trustingThread } from '../../../support/guarded-callers.ts';
import { OPEN_EGRESS } from '../../../support/open-egress.ts';
import { realClock } from '../../../support/scheduler-clock.ts';
import { branchCall, callOnce } from '../../../support/scheduler-http.ts';
import { IDENTITY, rawService, response } from '../../../support/secure-callers.ts';

/** In a thread: while `isThrottled` is set, it stands still before it sends a request. */
const HOLDABLE = `import { Socket } from 'node:net';
  import { getEnvironmentData } from 'node:worker_threads';
  const { cork } = Socket.prototype;
  Socket.prototype.cork = function () {
    Atomics.wait(getEnvironmentData('isHeld'), 0, 1);
    cork.call(this);
  };`;

const lookup: LookupFunction = (_name, _options, done) =>
  setImmediate(done, null, [{ address: '127.0.0.1', family: 4 }]);
const PORTS = { clock: realClock, egress: OPEN_EGRESS, lookup };
const LONG_TIMEOUTS = {
  ...DEFAULT_PARTICIPANTS_CONFIG,
  connectTimeoutMs: 30_000,
  sendDelayMsMax: 30_000,
  watchMs: 0,
};

async function caller(gate: WriteGate, prelude: string) {
  const tlsThreadFile = await trustingThread(prelude);
  const http = new HttpCaller({ ...PORTS, gate, tlsThreadFile }, LONG_TIMEOUTS);
  onTestFinished(() => http.close());
  return (url: string, mayWrite = () => true, payload = Buffer.from('{}')) =>
    new Promise<CallOutcome>((resolve) => {
      const ids = { gid: 'g', type: 'saga', branchId: '01', op: 'action' } as const;
      const how = { url, protocol: 'http', headers: {}, timeoutMs: 30_000 } as const;
      http.call({ ...ids, ...how, payload }, mayWrite, resolve);
    });
}

function openGate(): WriteGate {
  const gate = new WriteGate();
  gate.leaseChanged(Infinity);
  return gate;
}

const CHANGES = {
  'the lease is given up': (gate: WriteGate) => gate.leaseChanged(0),
  'the lease runs out': (gate: WriteGate) => gate.leaseChanged(performance.now() + 1e-3),
  'the egress policy changes': (gate: WriteGate) => gate.policyChanged(),
};

it.each(Object.entries(CHANGES))(
  'sends no request if %s while it is on its way to the thread',
  async (_what, change) => {
    const paths: string[] = [];
    const { origin } = await rawService('https', (socket, path) => {
      paths.push(path);
      socket.write(response(200));
    });
    const isHeld = new Int32Array(new SharedArrayBuffer(4));
    setEnvironmentData('isHeld', isHeld);
    const gate = openGate();
    const call = await caller(gate, HOLDABLE);
    expect((await call(`${origin}/before`)).kind).toBe('success');
    Atomics.store(isHeld, 0, 1);
    let askedCount = 0;
    const late = call(`${origin}/late`, () => {
      askedCount += 1;
      return true;
    });
    // It is asked when the call leaves its queue, and right before the request is handed over.
    await expect.poll(() => askedCount).toBe(2);
    change(gate);
    Atomics.store(isHeld, 0, 0);
    Atomics.notify(isHeld, 0);
    expect((await late).kind).toBe('notSent');
    gate.leaseChanged(Infinity);
    expect((await call(`${origin}/after`)).kind).toBe('success');
    expect(paths).toEqual(['/before', '/after']);
  },
);

it('sends no gRPC call by TLS unless the thread finds the lease', async () => {
  const paths: unknown[] = [];
  const service = createSecureServer(IDENTITY).on('stream', (stream, headers) => {
    paths.push(headers[':path']);
    stream.on('error', () => undefined);
    stream.respond({ 'grpc-status': '10' }, { endStream: true });
  });
  const { port } = new URL((await served(service)).url);
  const gate = new WriteGate();
  const grpcTls = { trustedCas: undefined, certificates: undefined, privateKey: undefined };
  const grpc = new GrpcCaller(
    { ...PORTS, gate, tlsThreadFile: await trustingThread() },
    { ...LONG_TIMEOUTS, grpcTls },
  );
  onTestFinished(() => grpc.close());
  const kindOf = async (path: string) => {
    const call = branchCall(`localhost:${port}${path}`, { protocol: 'grpc', timeoutMs: 30_000 });
    return (await callOnce(grpc, call)).kind;
  };
  expect(await kindOf('/a.B/Late')).toBe('notSent');
  gate.leaseChanged(Infinity);
  expect([await kindOf('/a.B/After'), paths]).toEqual(['failure', ['/a.B/After']]);
});

it.each(Object.entries(CHANGES))(
  'sends no gRPC call in plaintext if %s before node:http2 writes it',
  async (_what, change) => {
    const paths: unknown[] = [];
    const service = createPlainServer().on('stream', (stream, headers) => {
      paths.push(headers[':path']);
      stream.on('error', () => undefined);
      stream.respond({ 'grpc-status': '10' }, { endStream: true });
    });
    const { port } = await served(service);
    const gate = openGate();
    const grpc = new GrpcCaller({ ...PORTS, gate }, LONG_TIMEOUTS);
    onTestFinished(() => grpc.close());
    const kindOf = async (path: string) => {
      const call = branchCall(`localhost:${port}${path}`, { protocol: 'grpc', timeoutMs: 30_000 });
      return (await callOnce(grpc, call)).kind;
    };
    await kindOf('/a.B/Before');
    const late = kindOf('/a.B/Late');
    change(gate);
    expect(await late).toBe('notSent');
    gate.leaseChanged(Infinity);
    expect([await kindOf('/a.B/After'), paths]).toEqual(['failure', ['/a.B/Before', '/a.B/After']]);
  },
);

it('P8: makes no copy of a long body that waits for its service, and sends all of it', async () => {
  const sockets: Socket[] = [];
  const { port } = await served(createServer(IDENTITY, (socket) => sockets.push(socket)));
  const payload = randomBytes(32 * 1024 * 1024);
  const call = await caller(openGate(), '');
  const before = process.memoryUsage().arrayBuffers;
  const outcome = call(`https://localhost:${port}`, () => true, payload);
  await expect.poll(() => sockets[0]?.readableLength).toBeGreaterThan(0);
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(payload.length / 2);
  const pieces: Buffer[] = [];
  let leftBytes = payload.length;
  sockets[0]?.on('data', (bytes: Buffer) => {
    const body = pieces.length === 0 ? bytes.subarray(bytes.indexOf('\r\n\r\n') + 4) : bytes;
    pieces.push(body);
    leftBytes -= body.length;
    if (leftBytes === 0) sockets[0]?.write(response(200));
  });
  expect((await outcome).kind).toBe('success');
  expect(Buffer.concat(pieces).equals(payload)).toBe(true);
});

it('admits nothing after a suspension that only the wall clock has seen', () => {
  const gate = new WriteGate();
  gate.leaseChanged(performance.now() + 3_600_000);
  expect(gate.admits(0)).toBe(true);
  const wall = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 7_200_000);
  onTestFinished(() => wall.mockRestore());
  expect(gate.admits(0)).toBe(false);
});

/** In a thread: it throws once `isDoomed` is set. */
const MORTAL = `import { getEnvironmentData } from 'node:worker_threads';
  const isDoomed = getEnvironmentData('isDoomed');
  setInterval(() => {
    if (Atomics.load(isDoomed, 0) === 1) throw new Error('out of memory');
  }, 5);`;

function doom(): () => void {
  const isDoomed = new Int32Array(new SharedArrayBuffer(4));
  setEnvironmentData('isDoomed', isDoomed);
  return () => void Atomics.store(isDoomed, 0, 1);
}

it('a request that was sent by a thread that dies has an unknown outcome', async () => {
  const kill = doom();
  const { origin } = await rawService('https', (socket) => {
    socket.write('HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{"dtm_result":"FAIL', kill);
  });
  const call = await caller(openGate(), MORTAL);
  const outcome = await call(`${origin}/act`);
  expect(outcome.kind).toBe('unknown');
  expect(JSON.stringify(outcome)).toContain('out of memory');
});

it('a TLS thread that is stuck is replaced, and its calls have an unknown outcome', async () => {
  const isHeld = new Int32Array(new SharedArrayBuffer(4));
  setEnvironmentData('isHeld', isHeld);
  const { origin } = await rawService('https', (socket) => socket.write(response(200, '{}')));
  const call = await caller(openGate(), HOLDABLE);
  Atomics.store(isHeld, 0, 1);
  const stuck = await call(`${origin}/act`);
  expect([stuck.kind, JSON.stringify(stuck)]).toEqual([
    'unknown',
    expect.stringContaining('stuck'),
  ]);
  Atomics.store(isHeld, 0, 0);
  expect((await call(`${origin}/act`)).kind).toBe('success');
});

it('a freeze is no evidence against a thread', async () => {
  const sockets: Socket[] = [];
  const { origin } = await rawService('https', (socket) => sockets.push(socket));
  const call = await caller(openGate(), '');
  const outcome = call(`${origin}/act`);
  await expect.poll(() => sockets.length).toBe(1);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STUCK_MS + 1_000);
  sockets[0]?.write(response(200));
  expect((await outcome).kind).toBe('success');
});
