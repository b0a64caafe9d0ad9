// The thread that speaks TLS with services: one connection for each that tls-connections.ts asks for.
//
// Owns: the sockets and their encryption. Does not own: when there is a connection, what is written to it, and
// which addresses a name has (all in the main thread).
//
// To check a certificate can take more than a second, if the service wants it to: it may send a hundred of them, with
// keys that were made for this. In the main thread that would be enough to cost a leader its place.

import { connect, type TLSSocket } from 'node:tls';
import { parentPort, workerData } from 'node:worker_threads';

export interface Address {
  readonly address: string;
  readonly family: number;
}

/** Each connection has a number. */
export type ToThread =
  | {
      readonly kind: 'open';
      readonly id: number;
      readonly hostname: string;
      readonly port: number;
      /** Undefined: the host is an address. */
      readonly servername: string | undefined;
      readonly addresses: readonly Address[];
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
  | { readonly kind: 'opened'; readonly id: number }
  | {
      readonly kind: 'read';
      readonly id: number;
      readonly bytes: Uint8Array<ArrayBuffer>;
      /** How many beginnings of requests had been sent when this arrived. It cannot be the answer to a later one. */
      readonly requestsSent: number;
    }
  /** The service has got what was written. Only said of long writes. */
  | { readonly kind: 'written'; readonly id: number }
  | { readonly kind: 'ended'; readonly id: number }
  | { readonly kind: 'closed'; readonly id: number; readonly error?: ErrorText };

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
}

/** Services whose last session is kept, so that the next handshake is a short one. */
const SESSIONS_MAX = 1_000;

interface Connection {
  readonly socket: TLSSocket;
  untakenBytes: number;
  readBytes: number;
  requestsSent: number;
}

const connections = new Map<number, Connection>();
const sessions = new Map<string, Buffer>();
const { authorities, untakenBytesMax, longWriteBytes, sendDelayMsMax } = workerData as ThreadData;
/**
 * The main thread writes a request only while this node may call services (docs/architecture.md §Consensus). A request that
 * is sent much later than it was written could come after those of the next leader.
 */
const lateNs = BigInt(sendDelayMsMax) * 1_000_000n;

function tell(message: FromThread): void {
  parentPort?.postMessage(message, message.kind === 'read' ? [message.bytes.buffer] : []);
}

function open({ id, hostname, port, servername, addresses }: ToThread & { kind: 'open' }): void {
  const service = `${hostname}:${port}`;
  const session = sessions.get(service);
  const socket = connect({
    host: hostname,
    port,
    lookup: (_name, options, done) => {
      const [first] = addresses;
      // Not at once: if the system has no route to the address, `connect` would throw, and end all connections of this thread.
      if (options.all === true) process.nextTick(done, null, [...addresses]);
      else process.nextTick(done, null, first?.address ?? '', first?.family);
    },
    ALPNProtocols: ['http/1.1'],
    ...(servername === undefined ? {} : { servername }),
    ...(session === undefined ? {} : { session }),
    ...(authorities === undefined ? {} : { ca: authorities }),
  });
  const connection: Connection = { socket, untakenBytes: 0, readBytes: 0, requestsSent: 0 };
  connections.set(id, connection);
  let error: ErrorText | undefined;
  socket.setNoDelay(true);
  socket.setKeepAlive(true, 60_000);
  socket.on('session', (next) => remember(service, next));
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
    tell({ kind: 'ended', id });
    // Node would end this side as well, and send a request that is held back with it.
    if (socket.writableCorked > 0) socket.destroy();
  });
  socket.on('error', ({ message, code }: NodeJS.ErrnoException) => {
    error = { message, code };
  });
  socket.on('close', () => {
    connections.delete(id);
    tell({ kind: 'closed', id, ...(error === undefined ? {} : { error }) });
  });
}

/**
 * Holds a request back until everything that has arrived on its connection is read. If that is more than the main thread
 * knew of, nobody has asked for it, and it would be taken for the answer.
 */
function holdUntilRead(connection: Connection, { at, receivedBytes }: Beginning): void {
  const { socket } = connection;
  socket.cork();
  // What arrived while this thread was busy is read between the first and the second.
  setImmediate(() =>
    setImmediate(() => {
      if (connection.readBytes > receivedBytes) {
        socket.destroy(new Error('bytes that nobody asked for'));
      } else if (process.hrtime.bigint() - at > lateNs) {
        socket.destroy(new Error('the request was held up, and was not sent'));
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
    open(message);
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
    if (begins !== undefined) holdUntilRead(connection, begins);
    if (bytes.length < longWriteBytes) socket.write(bytes);
    else socket.write(bytes, () => tell({ kind: 'written', id }));
  } else {
    connection.untakenBytes -= message.byteCount;
    if (connection.untakenBytes < untakenBytesMax) socket.resume();
  }
});
