// A balancer of connections in front of the nodes. It adds no header, so its clients still count as local.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface Balancer {
  readonly url: string;
  readonly close: () => void;
}

/** Every connection goes to the first of `urls` that takes it. */
export async function startBalancer(urls: readonly string[]): Promise<Balancer> {
  const clients = new Set<Socket>();

  function passOn(client: Socket, [url, ...others]: readonly string[]): void {
    if (url === undefined || client.destroyed) {
      client.destroy();
      return;
    }
    const node = connect({ host: '127.0.0.1', port: Number(new URL(url).port), noDelay: true });
    let wasTaken = false;
    node.on('error', () => (wasTaken ? client.destroy() : passOn(client, others)));
    node.on('connect', () => {
      wasTaken = true;
      client.pipe(node).pipe(client);
    });
    client.on('close', () => node.destroy());
  }

  const server = createServer({ noDelay: true }, (client) => {
    clients.add(client);
    client.on('error', () => client.destroy());
    client.on('close', () => clients.delete(client));
    passOn(client, urls);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => {
      server.close();
      for (const client of clients) client.destroy();
    },
  };
}
