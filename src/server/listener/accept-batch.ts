// Lets a port accept several connections in one event loop iteration.
//
// libuv accepts one per listening handle and iteration (libuv#3696), and a busy node's iterations
// are long. So a port at which connections queue gets more handles on the same socket. Node has no
// dup(2), but a handle that is sent to another process and back arrives as a new descriptor.
//
// Invariants: the batch is bounded, so a flood of connections cannot take a whole iteration. The
// copies close with the server. Without them, the port works as before.

import { type ChildProcess, spawn } from 'node:child_process';
import type { Server } from 'node:net';
import { BACKLOG } from './listening.ts';

const BATCH_MAX = 64;
/**
 * A full port evicts connections that have sent nothing. A batch is at most this share of its
 * limit, so that a connection is read before later batches can evict it.
 */
const BATCH_SHARE_MAX = 1 / 8;
/** An accept in this many consecutive iterations shows that connections queue. */
const QUEUED_ITERATIONS = 8;
const COPY_MS_MAX = 30_000;
const RETRY_MS = 60_000;

/** The child never listens on the handle, so it takes no connection. It ends with its channel. */
const ECHO_SOURCE = `process.on('message', (count, handle) => {
  for (let sent = 0; sent < count; sent += 1) process.send('copy', handle);
});`;

/** The part of Node's TCP handle that its cluster module uses in the same way. */
interface ListenHandle {
  onconnection: (...accepted: unknown[]) => void;
  listen(backlog: number): number;
  close(done?: () => void): void;
  unref(): void;
}

/**
 * Call when `server` has begun to listen. `onCopied` gets the size of the batch after each
 * attempt to raise it.
 */
export function acceptInBatches(
  server: Server,
  connectionsMax: number,
  onCopied: (batchSize: number) => void = () => undefined,
): void {
  const handle = (server as Server & { _handle?: ListenHandle | null })._handle;
  const copiesMax = Math.min(BATCH_MAX, Math.floor(connectionsMax * BATCH_SHARE_MAX)) - 1;
  if (typeof handle?.onconnection !== 'function' || process.platform === 'win32') return;
  const copies: ListenHandle[] = [];
  let child: ChildProcess | undefined;
  let nextAttemptAtMs = 0;
  let isClosed = false;

  const adopt = (copy: ListenHandle): void => {
    copy.onconnection = (...accepted) => handle.onconnection(...accepted);
    copy.unref();
    if (isClosed || copy.listen(BACKLOG) !== 0) copy.close();
    else copies.push(copy);
    if (copies.length === copiesMax) child?.kill('SIGKILL');
  };
  const stopWatching = watchForQueue(server, () => {
    if (isClosed || copies.length >= copiesMax || performance.now() < nextAttemptAtMs) return;
    nextAttemptAtMs = performance.now() + RETRY_MS;
    child = copyHandle(handle, copiesMax - copies.length, adopt)?.once('close', () => {
      if (copies.length === copiesMax) stopWatching();
      onCopied(1 + copies.length);
    });
  });

  // The server's `close` event would be too late: it waits for the last connection.
  const close = handle.close.bind(handle);
  handle.close = (done) => {
    isClosed = true;
    stopWatching();
    child?.kill('SIGKILL');
    for (const copy of copies.splice(0)) copy.close();
    close(done);
  };
}

/** Returns a function that ends the watch. */
function watchForQueue(server: Server, onQueue: () => void): () => void {
  let iterationCount = 0;
  let hasAccepted = false;
  const endIteration = (): void => {
    iterationCount = hasAccepted ? iterationCount + 1 : 0;
    if (hasAccepted) setImmediate(endIteration);
    hasAccepted = false;
    if (iterationCount >= QUEUED_ITERATIONS) onQueue();
  };
  const onConnection = (): void => {
    if (iterationCount === 0 && !hasAccepted) setImmediate(endIteration);
    hasAccepted = true;
  };
  server.on('connection', onConnection);
  return () => void server.off('connection', onConnection);
}

/** Undefined, or a child that closes early, if the system allows no further process. */
function copyHandle(
  handle: ListenHandle,
  count: number,
  onCopy: (copy: ListenHandle) => void,
): ChildProcess | undefined {
  try {
    const child = spawn(process.execPath, ['--eval', ECHO_SOURCE], {
      // No secret or Node option reaches the child.
      env: { LD_LIBRARY_PATH: process.env['LD_LIBRARY_PATH'] },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      timeout: COPY_MS_MAX,
      killSignal: 'SIGKILL',
    });
    child.on('error', () => undefined);
    child.on('message', (_message, copy) => {
      if (copy !== undefined) onCopy(copy as unknown as ListenHandle);
    });
    if (child.pid !== undefined) child.send(count, handle as unknown as Server);
    return child;
  } catch {
    return undefined;
  }
}
