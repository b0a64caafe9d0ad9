// A service with slow certificates, or one that floods its connection, does not hold up the calls of others.

import { createSecureServer } from 'node:http2';
import { createServer } from 'node:net';
import { setEnvironmentData } from 'node:worker_threads';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import type { ParticipantsConfig } from '../../../../src/server/participants/index.ts';
import { served } from '../../../support/guarded-callers.ts';
import { callTo, closeAll, ok, service } from '../../../support/raw-grpc.ts';
import { branchCall, callOnce, until } from '../../../support/scheduler-http.ts';
import { IDENTITY, rawService, response, secureCallers } from '../../../support/secure-callers.ts';

afterEach(closeAll);

/** The first cell: the next check of a certificate stands still. The second: it does so now, until the test ends that. */
const SLOW_CHECK = `const { default: tls } = await import('node:tls');
  const cells = (await import('node:worker_threads')).getEnvironmentData('slow check');
  // A busy machine is no slow certificate.
  workerData.stallMs = 1_200;
  const check = tls.checkServerIdentity;
  tls.checkServerIdentity = (...given) => {
    if (Atomics.exchange(cells, 0, 0) === 1) {
      Atomics.store(cells, 1, 1);
      Atomics.wait(cells, 1, 1);
    }
    return check(...given);
  };`;
const LATE_MS = 1_500;

describe.each(['https', 'grpc'] as const)('while a certificate is checked, over %s', (protocol) => {
  async function secureService() {
    const seen = { count: 0 };
    if (protocol === 'https') {
      const { origin } = await rawService('https', (socket, path) => {
        seen.count += 1;
        socket.write(response(200, '', path === '/close' ? 'Connection: close\r\n' : ''));
      });
      return { seen, call: branchCall(origin), closing: branchCall(`${origin}/close`) };
    }
    const server = createSecureServer(IDENTITY).on('stream', (stream, headers) => {
      seen.count += 1;
      if (headers[':path']?.endsWith('Close') === true) stream.session?.goaway();
      ok(stream.on('error', () => undefined));
    });
    const call = callTo((await served(server)).port, {}, 'localhost');
    return { seen, call, closing: { ...call, url: `${call.url}Close` } };
  }

  async function scene(config: Partial<ParticipantsConfig> = {}) {
    const cells = new Int32Array(new SharedArrayBuffer(8));
    setEnvironmentData('slow check', cells);
    const grpcTls = { trustedCas: undefined, certificates: undefined, privateKey: undefined };
    const callers = await secureCallers(
      { grpcTls, watchMs: 0, keepAliveMs: 60_000, ...config },
      SLOW_CHECK,
    );
    const caller = protocol === 'https' ? callers.http : callers.grpc;
    const kindOf = async (call: ReturnType<typeof branchCall>) =>
      (await callOnce(caller, call)).kind;
    const release = (): void => {
      Atomics.store(cells, 1, 0);
      Atomics.notify(cells, 1);
    };
    onTestFinished(release);
    const stall = async (call: ReturnType<typeof branchCall>) => {
      Atomics.store(cells, 0, 1);
      const ended = kindOf(call);
      await until(() => Atomics.load(cells, 1) === 1);
      return { ended };
    };
    return { kindOf, stall, release };
  }

  it('known and new services are called', async () => {
    const { kindOf, stall, release } = await scene();
    const [known, slow, fresh] = [
      await secureService(),
      await secureService(),
      await secureService(),
    ];
    await kindOf(known.call);
    const { ended } = await stall(slow.call);
    for (const call of [known.call, known.closing, known.call, fresh.call])
      expect(await kindOf(call)).toBe('success');
    release();
    expect(await ended).toBe('success');
  });

  it('a call that waits too long in the same thread is not sent, and is no attempt', async () => {
    const { kindOf, stall, release } = await scene({ sendDelayMsMax: LATE_MS });
    const [other, turncoat] = [await secureService(), await secureService()];
    // Both have quick handshakes, and come to share a thread. On a busy machine that may take several.
    for (let i = 0; i < 3; i += 1) for (const one of [other, turncoat]) await kindOf(one.closing);
    await kindOf(other.call);
    const before = other.seen.count;
    const { ended } = await stall(turncoat.call);
    const waiting = kindOf({ ...other.call, timeoutMs: LATE_MS / 2 });
    const lateAtMs = performance.now() + 1.2 * LATE_MS;
    await until(() => performance.now() > lateAtMs);
    release();
    await ended;
    expect([await waiting, other.seen.count]).toEqual(['notSent', before]);
    expect(await kindOf(other.call)).toBe('success');
  });
});

describe('frames of HTTP/2', () => {
  const frame = (type: number) => Buffer.of(0, 0, 0, type, 0, 0, 0, 0, 0);

  const windowUpdate = Buffer.of(0, 0, 4, 8, 0, 0, 0, 0, 0, 0, 0, 0, 1);

  function flooding(one: Buffer) {
    const flood = Buffer.concat([frame(4), Buffer.alloc(1_000_000 * one.length, one)]);
    return served(createServer((socket) => void socket.resume().write(flood)));
  }

  it('of an unknown type end their connection; in newer Nodes, nghttp2 does that first', async () => {
    const { port } = await flooding(frame(0x42));
    const { grpc } = await secureCallers();
    expect(JSON.stringify(await callOnce(grpc, callTo(port)))).toMatch(
      /frames that belong to no call|Protocol error/,
    );
  });

  it('that belong to no call end their connection, and the service gets no new one for a while', async () => {
    const { port, connections } = await flooding(windowUpdate);
    const { grpc } = await secureCallers();
    for (let i = 0; i < 3; i += 1) {
      expect(JSON.stringify(await callOnce(grpc, callTo(port)))).toContain(
        'frames that belong to no call',
      );
    }
    expect(connections).toHaveLength(1);
  });

  it('of long answers are no flood', async () => {
    const message = Buffer.alloc(1_000_005);
    message.writeUInt32BE(1_000_000, 1);
    const { port, sessions } = await service((stream) => ok(stream, message));
    const { grpc } = await secureCallers();
    for (let i = 0; i < 100; i += 1)
      expect((await callOnce(grpc, callTo(port))).kind).toBe('success');
    expect(sessions).toHaveLength(1);
  });
});
