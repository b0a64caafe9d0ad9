// Many long bodies at once: everybody else is served between their pieces (P8).

import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { readRequestBody } from '../../../../src/server/http/request-body.ts';
import { Admission } from '../../../../src/server/listener/admission.ts';

const CLIENTS = 20;
const BODY_BYTES = 2 * 1024 * 1024;
const PIECE_BYTES = 64 * 1024;

describe('long bodies', () => {
  it('P8: one turn of the event loop takes a little of each, however much has arrived', async () => {
    const admission = new Admission({ inflightRequestsMax: 100, inflightBytesMax: 2 ** 30 });
    const requests: IncomingMessage[] = [];
    const server = createServer((request) => void requests.push(request));
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const body = Buffer.alloc(BODY_BYTES, 'x');
    const sockets = Array.from({ length: CLIENTS }, () => {
      const socket = connect(port, '127.0.0.1');
      socket.write(`POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${BODY_BYTES}\r\n\r\n`);
      socket.write(body);
      return socket;
    });
    try {
      // Nobody reads yet: the kernel holds as much of each body as it has room for.
      while (requests.length < CLIENTS) await nextTurn();
      let ended = 0;
      for (const request of requests) {
        readRequestBody(request, {
          bytesMax: BODY_BYTES,
          priority: 'admission',
          admission,
          done: (outcome) => {
            expect(outcome.kind === 'body' && outcome.bytes.equals(body)).toBe(true);
            ended += 1;
          },
        });
      }
      // The first turn also takes what Node had read ahead.
      await nextTurn();
      let most = 0;
      for (let before = admission.bytes; ended < CLIENTS; before = admission.bytes) {
        await nextTurn();
        most = Math.max(most, admission.bytes - before);
      }
      expect(admission.bytes).toBe(CLIENTS * BODY_BYTES);
      // Two pieces of each. Without turns it would be as much as has arrived.
      expect(most).toBeLessThanOrEqual(CLIENTS * 2 * PIECE_BYTES);
    } finally {
      for (const socket of sockets) socket.destroy();
      server.close();
    }
  });
});
