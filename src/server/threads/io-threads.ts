// The threads that take the system calls of plaintext HTTP off the main thread. They only move
// bytes: parsing, limits and every decision stay on the main thread.
//
// Invariant: a thread that exits or is stuck is fatal. The listening port is lost with it, and a
// leader without a port would look healthy to its peers.

import type { AddressInfo, Socket } from 'node:net';
import { AcceptedSocket } from './accepted-socket.ts';
import { errorOf, type FromThread, type ListenOptions } from './messages.ts';
import { SocketThread, type ThreadOptions } from './thread.ts';

export interface ThreadListenOptions extends ListenOptions {
  readonly sendTimeoutMs: number;
  readonly accepted: (socket: Socket) => void;
}

interface Listener extends ThreadListenOptions {
  /** Settles the pending request to listen or to stop. */
  settle: (outcome: AddressInfo | Error | undefined) => void;
  isStopping: boolean;
}

export class IoThreads {
  readonly #clientThread: SocketThread;
  readonly #serviceThreads: readonly SocketThread[];
  readonly #all: readonly SocketThread[];
  #dialCount = 0;
  #listener: Listener | undefined;

  /**
   * Of `count` threads, the first handles connections from clients, and the others connections to
   * services. A single thread handles both.
   */
  constructor(count: number, options: ThreadOptions, fatal: (cause: Error) => void) {
    const died = (cause: Error): void => {
      fatal(cause);
      this.#listener?.settle(cause);
    };
    const onMessage = (message: FromThread): void => this.#onMessage(message);
    const make = (): SocketThread =>
      new SocketThread(options, { name: 'I/O', isShared: false, onMessage, died });
    this.#clientThread = make();
    const others = Array.from({ length: count - 1 }, make);
    this.#serviceThreads = others.length > 0 ? others : [this.#clientThread];
    this.#all = [this.#clientThread, ...others];
  }

  get count(): number {
    return this.#all.length;
  }

  /** Calls `run` when the main thread has received all that has arrived from services by now. */
  afterReading(run: () => void): void {
    let remainingCount = this.#serviceThreads.length;
    for (const thread of this.#serviceThreads) {
      thread.afterReading(() => {
        remainingCount -= 1;
        if (remainingCount === 0) run();
      });
    }
  }

  /**
   * Starts all threads now. Otherwise they start lazily, which would delay a new leader's first
   * calls.
   */
  start(): void {
    for (const thread of this.#all) thread.start();
  }

  /** Picks the thread for a new connection to a service, round robin. */
  choose(): SocketThread {
    this.#dialCount += 1;
    return (
      this.#serviceThreads[this.#dialCount % this.#serviceThreads.length] ?? this.#clientThread
    );
  }

  /** Listens on one port at a time. */
  async listen(listening: ThreadListenOptions): Promise<AddressInfo> {
    const { host, port, backlog, connectionsMax } = listening;
    const thread = this.#clientThread;
    thread.start();
    thread.setReferenced(true);
    const outcome = await new Promise<Parameters<Listener['settle']>[0]>((settle) => {
      this.#listener = { ...listening, settle, isStopping: false };
      thread.send({ kind: 'listen', host, port, backlog, connectionsMax });
    });
    if (outcome !== undefined && !(outcome instanceof Error)) return outcome;
    this.#forgetListener();
    throw outcome ?? new Error('not bound to a port');
  }

  /** Resolves when all connections that were accepted are closed. */
  async stopListening(): Promise<void> {
    const listener = this.#listener;
    if (listener === undefined || listener.isStopping) return;
    listener.isStopping = true;
    await new Promise((settle) => {
      listener.settle = settle;
      this.#clientThread.send({ kind: 'stopListening' });
    });
    this.#forgetListener();
  }

  async close(): Promise<void> {
    this.#forgetListener();
    await Promise.all(this.#all.map((thread) => thread.close()));
  }

  #forgetListener(): void {
    this.#listener = undefined;
    this.#clientThread.setReferenced(false);
  }

  #onMessage(message: FromThread): void {
    const listener = this.#listener;
    if (listener === undefined) return;
    if (message.kind === 'listening') listener.settle(message.address);
    if (message.kind === 'notListening') listener.settle(message.error && errorOf(message.error));
    if (message.kind !== 'accepted') return;
    const { id, addresses } = message;
    const socket = new AcceptedSocket(this.#clientThread, id, addresses, listener.sendTimeoutMs);
    this.#clientThread.add(id, socket);
    // Prevents an unhandled `error` event: the socket has no listener until it is handed on.
    socket.on('error', () => undefined);
    if (listener.isStopping) socket.destroy();
    else listener.accepted(socket as unknown as Socket);
  }
}
