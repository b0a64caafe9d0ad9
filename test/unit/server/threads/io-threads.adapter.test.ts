// What only I/O threads can get wrong. The tests of HTTP run with them too (.ci/variants.ts).

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import { connect, createServer, type LookupFunction, type Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { setEnvironmentData } from 'node:worker_threads';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { CallOutcome } from '../../../../src/engine/targets/index.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  HttpCaller,
} from '../../../../src/server/participants/index.ts';
import {
  type FromThread,
  type IoThreads,
  SocketThread,
  WriteGate,
} from '../../../../src/server/threads/index.ts';
import { STUCK_MS } from '../../../../src/server/threads/watchdog.ts';
import { served, trustingThread } from '../../../support/guarded-callers.ts';
import { ioThreads } from '../../../support/io-threads.ts';
import { OPEN_EGRESS } from '../../../support/open-egress.ts';
import { realClock, seededRandom } from '../../../support/scheduler-clock.ts';
import { branchCall, callOnce } from '../../../support/scheduler-http.ts';
import { IDENTITY, rawService, response, SCHEMES } from '../../../support/secure-callers.ts';
import { SOCKET_THREAD } from '../../../support/socket-thread.ts';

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
const PORTS = { clock: realClock, random: seededRandom(1), egress: OPEN_EGRESS, lookup };
const LONG_TIMEOUTS = {
  ...DEFAULT_PARTICIPANTS_CONFIG,
  connectTimeoutMs: 30_000,
  sendDelayMsMax: 30_000,
  watchMs: 0,
};

async function caller(gate: WriteGate, prelude: string, fatal?: (cause: Error) => void) {
  const threadFile = await trustingThread(prelude);
  const http = new HttpCaller(
    {
      ...PORTS,
      gate,
      tlsThreadFile: threadFile,
      ioThreads: ioThreads(1, { gate, threadFile }, fatal),
    },
    LONG_TIMEOUTS,
  );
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

it.each(
  SCHEMES.flatMap((scheme) => Object.entries(CHANGES).map((one) => [scheme, ...one] as const)),
)(
  'sends no request by %s if %s while it is on its way to the thread',
  async (scheme, _what, change) => {
    const paths: string[] = [];
    const { origin } = await rawService(scheme, (socket, path) => {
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

it('P8: makes no copy of a long body that waits for its service, and sends all of it', async () => {
  const sockets: Socket[] = [];
  const { url } = await served(createServer((socket) => sockets.push(socket)));
  const payload = randomBytes(32 * 1024 * 1024);
  const call = await caller(openGate(), '');
  const before = process.memoryUsage().arrayBuffers;
  const outcome = call(url, () => true, payload);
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

it('a thread that dies is fatal, and a request that it has sent has an unknown outcome', async () => {
  const kill = doom();
  const { origin } = await rawService('http', (socket) => {
    socket.write('HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{"dtm_result":"FAIL', kill);
  });
  const causes: string[] = [];
  const call = await caller(openGate(), MORTAL, ({ message }) => causes.push(message));
  expect((await call(`${origin}/act`)).kind).toBe('unknown');
  expect(causes).toEqual(['out of memory']);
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
  const causes: Error[] = [];
  const threads = ioThreads(1, {}, (cause) => void causes.push(cause));
  threads.start();
  const caughtUp = () => new Promise<void>((resolve) => threads.afterReading(resolve));
  await caughtUp();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STUCK_MS + 1_000);
  await caughtUp();
  await caughtUp();
  expect(causes).toEqual([]);
});

async function listening(threads: IoThreads, port = 0) {
  const sockets: Socket[] = [];
  const bound = await threads.listen({
    host: '127.0.0.1',
    port,
    backlog: 16,
    connectionsMax: 16,
    sendTimeoutMs: 30_000,
    accepted: (socket) => sockets.push(socket),
  });
  const open = async () => {
    const client = connect(bound.port, '127.0.0.1').on('error', () => undefined);
    onTestFinished(() => void client.destroy());
    await expect.poll(() => sockets.length).toBe(1);
    return { client, socket: sockets.pop()! };
  };
  return { port: bound.port, open };
}

it('a thread that dies takes its clients with it', async () => {
  const kill = doom();
  const causes: string[] = [];
  const threadFile = await trustingThread(MORTAL);
  const { open } = await listening(
    ioThreads(1, { threadFile }, ({ message }) => causes.push(message)),
  );
  const { client, socket } = await open();
  kill();
  await new Promise((resolve) => client.resume().on('close', resolve));
  await expect.poll(() => [socket.destroyed, causes]).toEqual([true, ['out of memory']]);
});

it('says why it cannot listen, and can try again', async () => {
  const [first, second] = [ioThreads(1), ioThreads(1)];
  const { port } = await listening(first);
  await expect(listening(second, port)).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await first.stopListening();
  const { client, socket } = await (await listening(second, port)).open();
  const { remoteAddress, remotePort, localPort } = socket;
  expect([remoteAddress, remotePort, localPort]).toEqual(['127.0.0.1', client.localPort, port]);
});

it('P8: holds little for a side that does not read, and loses nothing of it', async () => {
  const { client, socket } = await (await listening(ioThreads(1))).open();
  const piece = Buffer.alloc(1_000);
  const count = 40_000;
  for (const [from, to] of [
    [socket, client],
    [client, socket],
  ] as const) {
    let sentCount = 0;
    const send = (): void => {
      sentCount += 1;
      if (sentCount <= count) from.write(piece, send);
      else from.end();
    };
    // The other direction is still needed after this one has ended.
    to.allowHalfOpen = true;
    send();
    let before = -1;
    const isStill = (): boolean => {
      const isSame = before === sentCount;
      before = sentCount;
      return isSame;
    };
    await expect.poll(isStill, { interval: 200 }).toBe(true);
    // What the system keeps for a connection of this machine is a few megabytes.
    expect(sentCount).toBeLessThan(count / 2);
    let receivedBytes = 0;
    await once(
      to.on('data', (bytes: Buffer) => (receivedBytes += bytes.length)),
      'end',
    );
    expect(receivedBytes).toBe(count * piece.length);
  }
});

it('P8: counts a connection that was reset until the main thread has dealt with it', async () => {
  const heard: FromThread[] = [];
  const thread = new SocketThread(
    { sendDelayMsMax: 0, threadFile: SOCKET_THREAD },
    { name: 'I/O', isShared: false, onMessage: (one) => heard.push(one), died: () => undefined },
  );
  onTestFinished(() => thread.close());
  thread.start();
  thread.send({ kind: 'listen', host: '127.0.0.1', port: 0, backlog: 16, connectionsMax: 1 });
  await expect.poll(() => heard.length).toBe(1);
  const { address } = heard.pop() as FromThread & { kind: 'listening' };
  const isAccepted = async (): Promise<boolean> => {
    const client = connect(address.port, '127.0.0.1').on('error', () => undefined);
    await expect.poll(() => client.closed || (!client.connecting && heard.length > 0)).toBe(true);
    if (client.closed) return false;
    client.resetAndDestroy();
    await expect.poll(() => heard.at(-1)?.kind).toBe('closed');
    heard.length = 0;
    return true;
  };
  expect([await isAccepted(), await isAccepted()]).toEqual([true, false]);
  thread.send({ kind: 'close', id: -1 });
  await new Promise<void>((resolve) => thread.afterReading(resolve));
  expect(await isAccepted()).toBe(true);
});
