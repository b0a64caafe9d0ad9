// What a node asks in its own name can be answered with anything. That must cost it little time and memory.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { guardedConnections, guardedRequest } from '../../../src/server/egress/guarded-http.ts';
import { answering, crumbs, OK } from '../../support/scripted-server.ts';
import { testEgress } from './fakes.ts';

it('a guarded connection hands a flood of headers to the parser in small pieces', async () => {
  const url = await answering(OK + 'a:b\r\n'.repeat(2_000));
  const { connect } = guardedConnections(testEgress(), url, 30_000);
  const socket = await new Promise<Socket>((resolve, reject) => {
    connect(url, (...result) => (result[0] === null ? resolve(result[1]) : reject(result[0])));
  });
  onTestFinished(() => void socket.destroy());
  socket.write('?');
  await once(socket, 'readable');
  expect((socket.read() as Buffer).length).toBeLessThanOrEqual(1_024);
});

it('an answer of an identity provider that comes byte by byte is given up', async () => {
  const url = await answering(crumbs(5_000));
  await expect(guardedRequest(testEgress(), url)).rejects.toThrow('more than 4096 chunks');
});
