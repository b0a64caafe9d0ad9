// Strangers and eavesdroppers at a peer port that has TLS.

import { once } from 'node:events';
import { type AddressInfo, connect as connectPlain, createServer } from 'node:net';
import { type ConnectionOptions, connect } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { REJECTIONS } from '../../../../src/server/tls/index.ts';
import { heartbeat, introduce, lanes } from '../../../support/peer-fixture.ts';
import { until } from '../../../unit/server/real-nodes.ts';
import { heardUntilClosed } from '../../integration/lib/sockets.ts';
import { hello, host, open, other, own, pair } from '../../integration/lib/tls-peers.ts';

it('strangers at the peer port are closed and counted, and the connections of members stay', async () => {
  const [one, two] = await pair();
  const dialled = two.dialled.length;
  const say = (options: ConnectionOptions, bytes = hello()) =>
    heardUntilClosed(connect(one.port, host, { ...options, rejectUnauthorized: false }), bytes);
  expect(await heardUntilClosed(connectPlain(one.port, host), hello())).toContain(
    REJECTIONS.plain_text,
  );
  expect(await say({})).toContain(REJECTIONS.no_certificate);
  expect(await say(other.peer)).toContain(REJECTIONS.untrusted);
  expect(await say(own.client)).toContain(REJECTIONS.wrong_purpose);
  expect(await say(own.api)).toContain(REJECTIONS.wrong_purpose);
  expect(await say({ ...own.peer, maxVersion: 'TLSv1.2' })).toBe('');
  await expect
    .poll(one.rejected)
    .toEqual({ plain_text: 1, no_certificate: 1, untrusted: 1, wrong_purpose: 2, handshake: 1 });
  await say(own.peer, hello({ clusterId: 'cluster-b' }));
  await say(own.peer, hello({ birthId: 'another' }));
  await say(own.peer, hello({ bootId: 0 }));
  expect(one.refusals).toEqual(['foreignCluster', 'wrongBirthId', 'olderBoot']);
  two.network.send([heartbeat(2, 1, 7)]);
  await expect.poll(() => one.messages).toEqual([heartbeat(2, 1, 7)]);
  expect(two.dialled).toHaveLength(dialled);
});

it('what was captured between two nodes has no effect when it is sent again', async () => {
  const [one, two] = [await open(1), await open(2)];
  const taps: { readonly chunks: Buffer[]; readonly repeatLast: () => Promise<string> }[] = [];
  const tap = createServer((from) => {
    const to = connectPlain(one.port, host);
    const chunks: Buffer[] = [];
    taps.push({ chunks, repeatLast: () => heardUntilClosed(to, chunks.at(-1)) });
    from
      .on('data', (chunk: Buffer) => chunks.push(chunk))
      .pipe(to)
      .pipe(from);
    from.on('error', () => to.destroy());
    to.on('error', () => from.destroy());
  });
  await once(tap.listen(0, host), 'listening');
  onTestFinished(() => void tap.close());
  introduce(one, 2, two);
  introduce(two, 1, tap.address() as AddressInfo);
  await until(async () => lanes(two, 1).length === 3);
  const forwarded: string[] = [];
  one.network.onForward((_from, request, reply) => {
    forwarded.push(Buffer.from(request).toString());
    reply(request);
  });
  await new Promise((resolve) => two.network.forward(1, Buffer.from('pay 100'), resolve));
  for (const { chunks, repeatLast } of taps.slice(0, 3)) {
    const captured = Buffer.concat(chunks);
    expect(captured.includes('pay 100')).toBe(false);
    await heardUntilClosed(connectPlain(one.port, host), captured);
    await repeatLast();
  }
  expect(forwarded).toEqual(['pay 100']);
  await expect.poll(one.rejected).toEqual({ handshake: 3 });
});
