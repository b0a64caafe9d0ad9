// Requests to one peer over connections that come and go: each request ends once, in time, and says
// what is true of it. An operation's outcome is judged by these answers.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ForwardResult } from '../../../../src/engine/operations/index.ts';
import { ForwardClient, ForwardServer } from '../../../../src/server/peer/forwarding.ts';
import { FRAME, FRAME_HEADER_BYTES } from '../../../../src/server/peer/frames.ts';
import { DEFAULT_PEER_LIMITS } from '../../../../src/server/peer/limits.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const TIMEOUT_MS = 1_000;
/** Expired requests are looked for twenty times in each timeout. */
const SWEEP_MS = TIMEOUT_MS / 20;
const ID_BYTES = 6;
const LIMITS = { ...DEFAULT_PEER_LIMITS, forwardTimeoutMs: TIMEOUT_MS, forwardInflightMax: 4 };

interface SentFrame {
  readonly payload: Buffer;
  readonly written: () => void;
}

interface Request {
  readonly startedAtMs: number;
  readonly results: { readonly kind: ForwardResult['kind']; readonly atMs: number }[];
  /** The frame that carries it; undefined when the connection did not take it. */
  frame: SentFrame | undefined;
  isWritten: boolean;
  /** What the request has to end with, as soon as that is certain. */
  expected: ForwardResult['kind'] | undefined;
}

/** A client on a connection that breaks, writes and replies when the test says so. */
class Wire {
  readonly clock = new ManualClock();
  readonly requests: Request[] = [];
  readonly client: ForwardClient;
  #isConnected = true;
  readonly #frames: SentFrame[] = [];

  constructor() {
    this.client = new ForwardClient(this.clock, LIMITS, (frame, written) => {
      if (!this.#isConnected) return false;
      this.#frames.push({
        payload: frame.subarray(FRAME_HEADER_BYTES),
        written: written ?? (() => undefined),
      });
      return true;
    });
  }

  forward(): Request {
    const startedAtMs = this.clock.monotonicMs();
    const request: Request = {
      startedAtMs,
      results: [],
      frame: undefined,
      isWritten: false,
      expected: undefined,
    };
    const frameCount = this.#frames.length;
    this.client.forward(Uint8Array.of(this.requests.length), ({ kind }) => {
      request.results.push({ kind, atMs: this.clock.monotonicMs() });
    });
    expect(request.results, 'a request never ends inside the call that made it').toEqual([]);
    request.frame = this.#frames[frameCount];
    if (request.frame === undefined) request.expected = 'notSent';
    this.requests.push(request);
    return request;
  }

  /** Hands every frame of the present connection to the socket. */
  write(): void {
    for (const request of this.requests) {
      if (request.expected !== undefined || request.frame === undefined) continue;
      request.isWritten = true;
      request.frame.written();
    }
  }

  reply(request: Request): void {
    if (request.frame === undefined || !request.isWritten) return;
    request.expected ??= 'reply';
    const id = request.frame.payload.subarray(0, ID_BYTES);
    this.client.reply(Buffer.concat([id, Buffer.from('done')]));
  }

  disconnect(): void {
    if (!this.#isConnected) return;
    this.#isConnected = false;
    for (const request of this.requests)
      request.expected ??= request.isWritten ? 'lost' : 'notSent';
    this.client.disconnected();
  }

  connect(): void {
    this.#isConnected = true;
  }

  async advance(durationMs: number): Promise<void> {
    await this.clock.advance(durationMs);
    for (const request of this.requests) {
      const isLate = (request.results[0]?.atMs ?? 0) - request.startedAtMs >= TIMEOUT_MS;
      if (isLate) request.expected ??= 'lost';
    }
  }
}

const action = fc.oneof(
  { weight: 4, arbitrary: fc.constant({ kind: 'forward' as const }) },
  { weight: 3, arbitrary: fc.constant({ kind: 'write' as const }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('reply' as const), to: fc.nat(30) }) },
  { weight: 1, arbitrary: fc.constant({ kind: 'disconnect' as const }) },
  { weight: 2, arbitrary: fc.constant({ kind: 'connect' as const }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('advance' as const),
      durationMs: fc.integer({ min: 0, max: TIMEOUT_MS }),
    }),
  },
);

describe('requests to a peer', () => {
  it('end exactly once, in time, and with what is true of them', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(action, { maxLength: 30 }), async (actions) => {
        const wire = new Wire();
        for (const step of actions) {
          if (step.kind === 'forward') wire.forward();
          else if (step.kind === 'advance') await wire.advance(step.durationMs);
          else if (step.kind === 'reply') {
            const request = wire.requests[step.to % Math.max(1, wire.requests.length)];
            if (request !== undefined) wire.reply(request);
          } else wire[step.kind]();
        }
        await wire.advance(TIMEOUT_MS + SWEEP_MS);
        for (const [position, { results, expected, startedAtMs }] of wire.requests.entries()) {
          expect(
            results.map(({ kind }) => kind),
            `request ${position}`,
          ).toEqual([expected]);
          const durationMs = (results[0]?.atMs ?? Number.NaN) - startedAtMs;
          expect(durationMs).toBeLessThanOrEqual(TIMEOUT_MS + SWEEP_MS);
        }
        expect(wire.client.inflight).toBe(0);
      }),
      { numRuns: 200 },
    );
  });

  it('are lost in time also when they follow a connection that broke', async () => {
    const wire = new Wire();
    const before = wire.forward();
    wire.write();
    wire.disconnect();
    wire.connect();
    const after = wire.forward();
    wire.write();
    await wire.advance(TIMEOUT_MS - 1);
    expect([before.results.length, after.results.length]).toEqual([1, 0]);
    await wire.advance(1 + SWEEP_MS);
    expect(after.results.map(({ kind }) => kind)).toEqual(['lost']);
  });

  it('take no reply that was meant for a request of an earlier connection', async () => {
    const wire = new Wire();
    const before = wire.forward();
    wire.write();
    wire.disconnect();
    wire.connect();
    const after = wire.forward();
    wire.write();
    wire.reply(before);
    await wire.advance(0);
    expect(before.results.map(({ kind }) => kind)).toEqual(['lost']);
    expect(after.results).toEqual([]);
    wire.reply(after);
    expect(after.results.map(({ kind }) => kind)).toEqual(['reply']);
  });
});

describe('requests of a peer', () => {
  const request = (id: number): Buffer => {
    const payload = Buffer.alloc(ID_BYTES + 1);
    payload.writeUIntBE(id, 0, ID_BYTES);
    return payload;
  };

  it('are answered once, with the id that they came with', () => {
    const sent: Buffer[] = [];
    const replies: ((bytes: Uint8Array) => void)[] = [];
    const server = new ForwardServer(
      2,
      LIMITS,
      (frame) => sent.push(frame) > 0,
      () => (_from, _request, reply) => replies.push(reply),
    );
    server.request(request(7));
    server.request(request(8));
    for (const reply of replies.reverse()) {
      reply(Uint8Array.of(1));
      reply(Uint8Array.of(2));
    }
    expect(sent.map((frame) => frame[FRAME_HEADER_BYTES - 1])).toEqual([
      FRAME.forwardReply,
      FRAME.forwardReply,
    ]);
    const idOf = (frame: Buffer) => frame.readUIntBE(FRAME_HEADER_BYTES, ID_BYTES);
    expect(sent.map((frame) => [idOf(frame), frame.at(-1)])).toEqual([
      [8, 1],
      [7, 1],
    ]);
  });

  it('P8: are taken only up to a bound, and again after replies', () => {
    const replies: ((bytes: Uint8Array) => void)[] = [];
    const server = new ForwardServer(
      2,
      LIMITS,
      () => true,
      () => (_from, _request, reply) => replies.push(reply),
    );
    const max = 2 * LIMITS.forwardInflightMax;
    for (let id = 1; id <= max; id += 1) server.request(request(id));
    expect(() => server.request(request(max + 1))).toThrow('too many forwarded requests');
    replies[0]?.(new Uint8Array());
    server.request(request(max + 2));
    expect(replies).toHaveLength(max + 1);
  });
});
