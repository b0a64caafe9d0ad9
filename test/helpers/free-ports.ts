// Ports for servers that must be told theirs.

import { once } from 'node:events';
import { createServer } from 'node:net';

/**
 * Linux gives higher ones to outgoing connections, and to servers that take any. Such a port could be gone before the
 * server that it is meant for listens. `fetch` and browsers refuse some lower ports, of which 10080 is the highest.
 */
const PORTS = { from: 10_100, to: 32_000 };
/** Processes that run at the same time begin so far apart. */
const DISTANCE = 100;

const count = PORTS.to - PORTS.from;
let last = (process.pid * DISTANCE) % count;

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch {
    return false;
  }
  await once(server.close(), 'close');
  return true;
}

export async function freePort(): Promise<number> {
  for (;;) {
    last = (last + 1) % count;
    const port = PORTS.from + last;
    if (await isFree(port)) return port;
  }
}

export async function freePorts(wanted: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < wanted) ports.push(await freePort());
  return ports;
}

/** The first of `wanted` free ports that follow each other. */
export async function freePortRange(wanted: number): Promise<number> {
  let first = await freePort();
  for (let previous = first; previous < first + wanted - 1; ) {
    const port = await freePort();
    if (port !== previous + 1) first = port;
    previous = port;
  }
  return first;
}
