// A gRPC channel behind a balancer that forgets its connections.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { GrpcChannels } from '../../../src/client/coordinator/grpc-channels.ts';
import { answerOk, startGrpcService } from '../../support/grpc-service.ts';

it('is replaced once a call has been given up without a response', async () => {
  const service = await startGrpcService(answerOk);
  const links: (readonly [near: Socket, far: Socket])[] = [];
  const balancer = createServer((near) => {
    const far = connect(Number(service.address.split(':')[1]), '127.0.0.1');
    links.push([near, far]);
    near.pipe(far).pipe(near);
  });
  await once(balancer.listen(0, '127.0.0.1'), 'listening');
  const channels = new GrpcChannels();
  onTestFinished(() => {
    channels.close();
    for (const socket of links.flat()) socket.on('error', () => undefined).destroy();
    balancer.close();
    service.close();
  });
  const target = `127.0.0.1:${(balancer.address() as AddressInfo).port}`;
  const call = (signal?: AbortSignal) =>
    channels.call({ target, method: '/busi.Busi/TransIn', message: new Uint8Array(), signal });
  await call();
  await call(AbortSignal.abort());
  expect([(await call()).kind, links.length]).toEqual(['ok', 1]);

  const [near, far] = links[0]!;
  near.unpipe(far);
  far.unpipe(near);
  const timeout = new AbortController();
  const lost = call(timeout.signal);
  await once(near.resume(), 'data');
  timeout.abort();
  expect((await lost).kind).toBe('status');
  expect([(await call()).kind, links.length]).toEqual(['ok', 2]);
});
