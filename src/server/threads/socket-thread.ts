// A worker thread for TLS with services. A malicious certificate chain can take over a second to
// verify, which on the main thread would cost the leadership. It imports none of our modules,
// because tests run it from a data: URL.

import { connect, type TLSSocket } from 'node:tls';
import { parentPort, workerData } from 'node:worker_threads';

export interface Address {
  readonly address: string;
  readonly family: number;
}

/** PEM texts. */
export interface Credentials {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** Each connection has a number. */
export type ToThread =
  | {
      readonly kind: 'open';
      readonly id: number;
      readonly target: string;
      readonly hostname: string;
      readonly port: number;
      /** Undefined: the host is an address. */
      readonly servername: string | undefined;
      readonly addresses: readonly Address[];
      /** For HTTP/2, with these certificates. The service may then send at any time. */
      readonly http2?: Credentials;
    }
  | {
      readonly kind: 'write';
      readonly id: number;
      readonly bytes: Uint8Array<ArrayBuffer>;
      /** Only where a request may begin. */
      readonly begins?: Beginning;
    }
  /** So much of what was read has been taken, so that more may be read. */
  | { readonly kind: 'taken'; readonly id: number; readonly byteCount: number }
  | { readonly kind: 'close'; readonly id: number };

/** What was true when the main thread wrote it, and must still be true when it is sent. */
export interface Beginning {
  /** In nanoseconds, by the clock that all threads share. */
  readonly at: bigint;
  /** What the main thread had received on this connection. */
  readonly receivedBytes: number;
}

export type FromThread =
  /** The handshake has succeeded or failed. `wasSlow`: the thread stood still meanwhile. */
  | {
      readonly kind: 'checked';
      readonly id: number;
      readonly target: string;
      readonly wasSlow: boolean;
    }
  | { readonly kind: 'opened'; readonly id: number }
  | {
      readonly kind: 'read';
      readonly id: number;
      readonly bytes: Uint8Array<ArrayBuffer>;
      /** Requests started when this arrived. It cannot be the response to a later one. */
      readonly requestsSent: number;
    }
  /** The service has got what was written. Only said of long writes. */
  | { readonly kind: 'written'; readonly id: number }
  | { readonly kind: 'ended'; readonly id: number; readonly requestsSent: number }
  | {
      readonly kind: 'closed';
      readonly id: number;
      readonly requestsSent: number;
      readonly error?: ErrorText;
    };

export interface ErrorText {
  readonly message: string;
  readonly code: string | undefined;
}

export interface ThreadData {
  /** PEM text; undefined: those of Node. */
  readonly authorities: string | undefined;
  /** Of one connection, read and not taken yet. Beyond it nothing more is read. */
  readonly untakenBytesMax: number;
  /** Shorter writes are not confirmed. */
  readonly longWriteBytes: number;
  /** A request that would be sent later than this after it was written is not sent. */
  readonly sendDelayMsMax: number;
  /** To stand still for longer is a stall. */
  readonly stallMs: number;
  /** While there are handshakes: when the thread last ran, in nanoseconds. Otherwise 0. */
  readonly pulse: BigInt64Array;
  /** It serves the targets whose handshakes are quick. */
  readonly isShared: boolean;
}

/** Services whose last session is kept, so that the next handshake is a short one. */
const SESSIONS_MAX = 1_000;

interface Connection {
  readonly socket: TLSSocket;
  readonly isMultiplexed: boolean;
  untakenBytes: number;
  readBytes: number;
  requestsSent: number;
}

const connections = new Map<number, Connection>();
const sessions = new Map<string, Buffer>();
const { authorities, untakenBytesMax, longWriteBytes, sendDelayMsMax, stallMs, pulse, isShared } =
  workerData as ThreadData;
/**
 * The main thread writes a request only while this node may call services
 * (docs/architecture.md §Consensus). A request that is sent much later than it was written could
 * come after those of the next leader.
 */
const lateNs = BigInt(sendDelayMsMax) * 1_000_000n;

function tell(message: FromThread): void {
  parentPort?.postMessage(message, message.kind === 'read' ? [message.bytes.buffer] : []);
}

function heldUp(): Error {
  return Object.assign(new Error('it was held up in this node'), { code: 'HELD_UP' });
}

/** The target of each handshake that is in progress. */
const handshakes = new Map<TLSSocket, string>();
let pulseTimer: NodeJS.Timeout | undefined;
let stallCount = 0;

function beat(): void {
  const now = process.hrtime.bigint();
  const before = Atomics.exchange(pulse, 0, handshakes.size === 0 ? 0n : now);
  if (before !== 0n && Number(now - before) / 1e6 > stallMs) stallCount += 1;
  if (handshakes.size > 0) pulseTimer ??= setInterval(beat, stallMs / 10);
  else {
    clearInterval(pulseTimer);
    pulseTimer = undefined;
  }
}

/** Tells whether this thread stood still during the handshake. */
function timeHandshake(id: number, socket: TLSSocket, target: string): void {
  let stallsBefore = 0;
  socket.once('connect', () => {
    handshakes.set(socket, target);
    beat();
    stallsBefore = stallCount;
  });
  const over = (hasWorked: boolean): void => {
    if (!handshakes.delete(socket)) return;
    beat();
    const wasSlow = stallCount > stallsBefore;
    if (wasSlow || hasWorked) tell({ kind: 'checked', id, target, wasSlow });
    if (!wasSlow || !isShared) return;
    // Each of them would stall the other targets again. They are recreated in another thread.
    for (const [other, name] of handshakes) if (name === target) other.destroy(heldUp());
  };
  socket.once('secureConnect', () => over(true));
  socket.once('error', () => over(false));
  socket.once('close', () => over(false));
}

function open({
  id,
  target,
  hostname,
  port,
  servername,
  addresses,
  http2,
}: ToThread & { kind: 'open' }): void {
  const service = `${hostname}:${port}`;
  // A resumed session would outlast certificates that were replaced.
  const session = http2 === undefined ? sessions.get(service) : undefined;
  const socket = connect({
    host: hostname,
    port,
    lookup: (_name, options, done) => {
      const [first] = addresses;
      // Deferred: without a route, `connect` would throw, and end all this thread's connections.
      if (options.all === true) process.nextTick(done, null, [...addresses]);
      else process.nextTick(done, null, first?.address ?? '', first?.family);
    },
    ALPNProtocols: [http2 === undefined ? 'http/1.1' : 'h2'],
    ...(servername === undefined ? {} : { servername }),
    ...(session === undefined ? {} : { session }),
    ...(authorities === undefined ? {} : { ca: authorities }),
    ...http2,
  });
  timeHandshake(id, socket, target);
  const isMultiplexed = http2 !== undefined;
  const connection: Connection = {
    socket,
    isMultiplexed,
    untakenBytes: 0,
    readBytes: 0,
    requestsSent: 0,
  };
  connections.set(id, connection);
  let error: ErrorText | undefined;
  socket.setNoDelay(true);
  socket.setKeepAlive(true, 60_000);
  if (!isMultiplexed) socket.on('session', (next) => remember(service, next));
  socket.on('secureConnect', () => tell({ kind: 'opened', id }));
  socket.on('data', (bytes: Buffer) => {
    // A copy of its own: the buffer may hold other data as well, and would be copied whole.
    const { requestsSent } = connection;
    tell({ kind: 'read', id, bytes: new Uint8Array(bytes), requestsSent });
    connection.readBytes += bytes.length;
    connection.untakenBytes += bytes.length;
    if (connection.untakenBytes >= untakenBytesMax) socket.pause();
  });
  socket.on('end', () => {
    tell({ kind: 'ended', id, requestsSent: connection.requestsSent });
    // Node would end this side as well, and send a request that is held back with it.
    if (socket.writableCorked > 0) socket.destroy();
  });
  socket.on('error', ({ message, code }: NodeJS.ErrnoException) => {
    error = { message, code };
  });
  socket.on('close', () => {
    connections.delete(id);
    const { requestsSent } = connection;
    tell({ kind: 'closed', id, requestsSent, ...(error === undefined ? {} : { error }) });
  });
}

/**
 * Holds a request back until all data that has arrived on its connection is read. Anything beyond
 * what the main thread knew of is unsolicited, and would be mistaken for the response.
 */
function holdUntilRead(connection: Connection, { at, receivedBytes }: Beginning): void {
  const { socket } = connection;
  socket.cork();
  // What arrived while this thread was busy is read between the first and the second.
  setImmediate(() =>
    setImmediate(() => {
      if (socket.destroyed) return;
      if (connection.readBytes > receivedBytes) {
        socket.destroy(new Error('bytes that nobody asked for'));
      } else if (process.hrtime.bigint() - at > lateNs) {
        socket.destroy(heldUp());
      } else {
        connection.requestsSent += 1;
        socket.uncork();
      }
    }),
  );
}

function remember(service: string, session: Buffer): void {
  sessions.delete(service);
  sessions.set(service, session);
  if (sessions.size <= SESSIONS_MAX) return;
  for (const oldest of sessions.keys()) {
    sessions.delete(oldest);
    return;
  }
}

parentPort?.on('message', (message: ToThread) => {
  if (message.kind === 'open') {
    try {
      open(message);
    } catch (cause) {
      // A key that does not fit must not end the other connections.
      const error = {
        message: cause instanceof Error ? cause.message : String(cause),
        code: undefined,
      };
      tell({ kind: 'closed', id: message.id, requestsSent: 0, error });
    }
    return;
  }
  const connection = connections.get(message.id);
  // It may have closed while the message was on its way.
  if (connection === undefined) return;
  const { socket } = connection;
  if (message.kind === 'close') {
    socket.destroy();
  } else if (message.kind === 'write') {
    const { id, bytes, begins } = message;
    if (socket.destroyed) return;
    if (begins !== undefined && !connection.isMultiplexed) holdUntilRead(connection, begins);
    else if (begins !== undefined) {
      if (process.hrtime.bigint() - begins.at > lateNs) {
        socket.destroy(heldUp());
        return;
      }
      connection.requestsSent += 1;
    }
    if (bytes.length < longWriteBytes) socket.write(bytes);
    else socket.write(bytes, () => tell({ kind: 'written', id }));
  } else {
    connection.untakenBytes -= message.byteCount;
    if (connection.untakenBytes < untakenBytesMax) socket.resume();
  }
});
