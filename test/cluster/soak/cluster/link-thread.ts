// The proxies of links.ts. A link that is cut refuses and loses nothing: bytes wait, as they do for a retransmission.

import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { parentPort } from 'node:worker_threads';
import type { LinkCommand } from './links.ts';

/** With the ids of the two nodes. */
const sockets = new Map<Socket, readonly number[]>();
let isolatedId: number | undefined;

function regulate(socket: Socket, ends: readonly number[]): void {
  if (ends.some((id) => id === isolatedId)) socket.pause();
  else socket.resume();
}

function forward(from: Socket, to: Socket, ends: readonly number[]): void {
  sockets.set(from, ends);
  from.on('data', (bytes) => to.write(bytes));
  from.on('error', () => undefined);
  from.on('close', () => {
    sockets.delete(from);
    to.destroySoon();
  });
  regulate(from, ends);
}

parentPort!.on('message', (command: LinkCommand) => {
  if (command.kind === 'isolate') {
    isolatedId = command.id;
    for (const [socket, ends] of sockets) regulate(socket, ends);
    return;
  }
  const { host, port, ends } = command;
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port, noDelay: true });
    forward(near, far, ends);
    forward(far, near, ends);
  });
  server.listen(0, host, () => parentPort!.postMessage((server.address() as AddressInfo).port));
});
