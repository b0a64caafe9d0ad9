// Opens TLS connections to services, whose sockets live in worker threads (threads/socket-thread.ts).
// The main thread sees each as a plaintext stream (thread-stream.ts).

import { isIP, type LookupFunction } from 'node:net';
import { errors } from 'undici';
import type { HttpProxy } from '../../../base/addresses.ts';
import { asError } from '../../../base/errors.ts';
import type { Address, Credentials } from '../../threads/index.ts';
import { LocalDelayError, ThreadStream } from './thread-stream.ts';
import { type ThreadDeps, TlsThreads } from './tls-threads.ts';

export interface ThreadConnectionsDeps extends ThreadDeps {
  readonly connectTimeoutMs: number;
}

interface TlsDestination {
  readonly hostname: string;
  readonly port: string;
  /** Default: the host, unless it is an address. */
  readonly servername?: string | null | undefined;
  /** The target service that slow handshakes are attributed to. Default: host and port. */
  readonly target?: string;
  /** For HTTP/2, with these certificates. The caller then enforces `connectTimeoutMs`. */
  readonly http2?: Credentials;
  /** For HTTP/1.1, with a client certificate. */
  readonly tls?: Credentials | undefined;
  /** The proxy to tunnel through. `lookup` then resolves the proxy's name. */
  readonly proxy?: HttpProxy | undefined;
}

const HTTPS_PORT = 443;

export class ThreadConnections {
  readonly #deps: ThreadConnectionsDeps;
  readonly #threads: TlsThreads;

  constructor(deps: ThreadConnectionsDeps) {
    this.#deps = deps;
    this.#threads = new TlsThreads(deps);
  }

  /**
   * Calls `connected` after the handshake, unless the stream fails, as it does if its thread ends.
   * The thread dials the addresses that `lookup` gives, and never looks a name up itself.
   */
  connect(to: TlsDestination, lookup: LookupFunction, connected: () => void): ThreadStream {
    const { hostname, http2, tls, proxy } = to;
    const port = to.port === '' ? HTTPS_PORT : Number(to.port);
    const target = to.target ?? `${hostname}:${port}`;
    const thread = this.#threads.choose(target);
    const id = thread.nextId();
    const stream = new ThreadStream(id, thread, http2 !== undefined);
    thread.add(id, stream);
    this.#threads.watch(thread, id, target, stream);
    if (http2 === undefined) this.#limitConnecting(stream, target, `${hostname}:${port}`);
    stream.once('connect', connected);
    addressesOf(proxy?.host ?? hostname, lookup, (error, addresses) => {
      if (error !== null) stream.destroy(error);
      if (stream.destroyed) return;
      const servername = to.servername ?? (isIP(hostname) === 0 ? hostname : undefined);
      try {
        thread.send({
          kind: 'open',
          id,
          target,
          hostname,
          port,
          servername,
          addresses,
          proxy,
          ...(http2 && { http2 }),
          ...(tls && { tls }),
        });
      } catch (cause) {
        // Sending may start the thread, which fails if the system allows no more threads.
        stream.destroy(asError(cause));
      }
    });
    return stream;
  }

  /** Whether a connection of the target is, or just was, delayed by other targets' handshakes. */
  isDelayedLocally(target: string): boolean {
    return this.#threads.isDelayedLocally(target);
  }

  async close(): Promise<void> {
    await this.#threads.close();
  }

  #limitConnecting(stream: ThreadStream, target: string, address: string): void {
    const { clock, connectTimeoutMs } = this.#deps;
    const timedOut = (): void => {
      if (stream.isConnected) return;
      const attempted = `attempted address: ${address}, timeout: ${connectTimeoutMs}ms`;
      stream.destroy(
        this.isDelayedLocally(target)
          ? new LocalDelayError('its handshake waited for those of other services')
          : new errors.ConnectTimeoutError(`Connect Timeout Error (${attempted})`),
      );
    };
    // After an event loop stall the connection may be up already, so let the thread report first.
    const cancel = clock.after(connectTimeoutMs, () => clock.defer(timedOut));
    stream.once('connect', cancel).once('close', cancel);
  }
}

function addressesOf(
  hostname: string,
  lookup: LookupFunction,
  done: (error: Error | null, addresses: readonly Address[]) => void,
): void {
  if (isIP(hostname) !== 0) {
    done(null, []);
    return;
  }
  lookup(hostname, { all: true }, (error, found) => {
    done(error, Array.isArray(found) ? found : []);
  });
}
