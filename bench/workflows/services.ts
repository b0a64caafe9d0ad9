// The stock and payment services. They respond at once, straight on sockets, and count their calls for each order.

import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { createServer } from 'node:net';
import type { Order } from './orders.ts';

const PORT = Number(process.env['SERVICES_PORT']);
export const SERVICES = `http://127.0.0.1:${PORT}`;

export type Effect = 'reserve' | 'charge' | 'release';

const CONTENT_LENGTH = /\r\ncontent-length: *(\d+)/i;
const EFFECT = /^POST \/(reserve|charge|release)[ ?]/;

function response(effect: Effect, { id, card }: Order): string {
  const isDeclined = effect === 'charge' && card === 'declined';
  const body = effect === 'charge' && !isDeclined ? `{"paymentId":"pay-${id}"}` : '{}';
  const status = isDeclined ? '409 Conflict' : '200 OK';
  return `HTTP/1.1 ${status}\r\nContent-Type: application/json\r\nAssent-Barrier: none\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

export async function startServices(called: (effect: Effect, id: string) => void): Promise<void> {
  const server = createServer({ noDelay: true }, (socket) => {
    let text = '';
    socket.on('data', (bytes) => {
      text += bytes.toString('latin1');
      const bodyAt = text.indexOf('\r\n\r\n') + 4;
      if (bodyAt < 4 || text.length < bodyAt + Number(CONTENT_LENGTH.exec(text)?.[1])) return;
      const effect = EFFECT.exec(text)?.[1] as Effect | undefined;
      if (effect === undefined) throw new Error(`an unexpected request: ${text}`);
      const order = JSON.parse(text.slice(bodyAt)) as Order;
      text = '';
      called(effect, order.id);
      socket.write(response(effect, order));
    });
    socket.on('error', () => undefined);
  });
  await once(server.listen({ port: PORT, host: '127.0.0.1', backlog: 4096 }), 'listening');
}

const agent = new Agent({ keepAlive: true, maxFreeSockets: 1024 });

/**
 * How the steps of Temporal and Restate call a service: with node:http, like Assent's client, because
 * `fetch` would cost them several times the CPU. Resolves to undefined for a refusal.
 */
export function post<Result>(effect: Effect, order: Order): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const options = { method: 'POST', agent, headers: { 'content-type': 'application/json' } };
    request(`${SERVICES}/${effect}`, options, (answer) => {
      let text = '';
      answer.setEncoding('utf8').on('data', (part: string) => {
        text += part;
      });
      answer.on('error', reject).on('end', () => {
        resolve(answer.statusCode === 409 ? undefined : (JSON.parse(text) as Result));
      });
    })
      .on('error', reject)
      .end(JSON.stringify(order));
  });
}
