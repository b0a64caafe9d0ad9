// Where the nodes and the services report their traces.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/** Discards the spans. A node traces only if it has a collector. */
export async function startCollector(): Promise<string> {
  const server = createServer((request, response) =>
    request.resume().on('end', () => response.end()),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1/traces`;
}

/** The gid and the current trace id that each handler has logged. */
export function tracesIn(log: string): Set<string> {
  return new Set(readFileSync(log, 'utf8').match(/(?<=^serving ).*/gm));
}
