// A service that takes part in transactions, and fails as it is told.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

/** 409 makes a transaction roll back, and 425 says that the work goes on. */
export type Fault = { readonly status: number; readonly body?: string } | 'hang' | 'reset';

export interface Service {
  /** It is also its name as a target. */
  readonly url: string;
  readonly calls: readonly {
    readonly path: string;
    readonly gid: string;
    readonly body: string;
    readonly isDone: boolean;
  }[];
  /** Without `path`, every path fails. */
  readonly fail: (fault: Fault, path?: string) => void;
  readonly heal: () => void;
  /** From now on it refuses connections. */
  readonly close: () => void;
}

export async function startService(): Promise<Service> {
  const faults = new Map<string | undefined, Fault>();
  const calls: Service['calls'][number][] = [];
  const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    let body = '';
    request.setEncoding('utf8').on('data', (more: string) => {
      body += more;
    });
    request.on('end', () => {
      const { pathname: path, searchParams } = new URL(request.url!, 'http://service');
      const fault = faults.get(path) ?? faults.get(undefined);
      calls.push({ path, gid: searchParams.get('gid') ?? '', body, isDone: fault === undefined });
      // Like a handler of an SDK, it sends a receipt.
      response.setHeader('assent-barrier', 'none');
      if (fault === undefined) response.end('{}');
      else if (fault === 'reset') request.socket.resetAndDestroy();
      else if (fault !== 'hang') response.writeHead(fault.status).end(fault.body);
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    calls,
    fail: (fault, path) => void faults.set(path, fault),
    heal: () => faults.clear(),
    close: () => server.close().closeAllConnections(),
  };
}
