// Services that participants should not be like.

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';

/** Returns its URL; it lives as long as the process. */
export async function httpService(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export function silentService(): Promise<string> {
  return httpService((request) => request.resume());
}

export function failingService(): Promise<string> {
  return httpService((request, response) => {
    request.resume();
    response.writeHead(500).end('out of order');
  });
}
