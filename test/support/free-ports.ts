// Ports for servers that must be told theirs.

import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

/**
 * Linux gives higher ones to outgoing connections, and to servers that take any. Such a port could be gone before the
 * server that it is meant for listens. `fetch` and browsers refuse some lower ports, of which 10080 is the highest.
 */
const PORTS = { from: 10_100, to: 32_000 };
/**
 * A process reserves a block by listening on its first port until it exits. So no other test process is given a port
 * whose server has yet to start, or is restarting.
 */
const BLOCK_SIZE = 250;
const BLOCKS = Math.floor((PORTS.to - PORTS.from) / BLOCK_SIZE);

async function tryListen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch {
    return undefined;
  }
  return server.unref();
}

/** Free ports in ascending order, from the first block at or after `start` that no other allocator has. */
export async function* allocatePorts(start: number): AsyncGenerator<number, never> {
  for (let block = start; block < start + BLOCKS; block += 1) {
    const first = PORTS.from + (block % BLOCKS) * BLOCK_SIZE;
    if ((await tryListen(first)) === undefined) continue;
    for (let port = first + 1; port < first + BLOCK_SIZE; port += 1) {
      const probe = await tryListen(port);
      if (probe === undefined) continue;
      await once(probe.close(), 'close');
      yield port;
    }
  }
  throw new Error(`all ports from ${PORTS.from} to ${PORTS.to} are reserved or in use`);
}

const allocator = allocatePorts(process.pid);

export async function freePort(): Promise<number> {
  return (await allocator.next()).value;
}

export async function freePorts(wanted: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < wanted) ports.push(await freePort());
  return ports;
}

/** The first of `wanted` free ports that follow each other. They must fit in a block. */
export async function freePortRange(wanted: number): Promise<number> {
  let first = await freePort();
  for (let previous = first; previous < first + wanted - 1; ) {
    const port = await freePort();
    if (port !== previous + 1) first = port;
    previous = port;
  }
  return first;
}
