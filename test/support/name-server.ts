// A small name server on loopback, for A, AAAA and SRV records (RFC 1035, RFC 2782).

import { createSocket } from 'node:dgram';
import type { SrvRecord } from 'node:dns';
import { once } from 'node:events';
import ipaddr from 'ipaddr.js';
import { onTestFinished } from 'vitest';

const HEADER_BYTES = 12;
const [A, SRV] = [1, 33];
const [SERVER_FAILURE, NO_SUCH_NAME] = [2, 3];

const words = (...values: number[]) => values.flatMap((value) => [value >> 8, value & 0xff]);

function srvData({ priority, weight, port, name }: SrvRecord): number[] {
  const labels = name.split('.').filter(Boolean);
  const host = labels.flatMap((label) => [label.length, ...Buffer.from(label)]);
  return [...words(priority, weight, port), ...host, 0];
}

/** It ends with the test. */
export async function nameServer() {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  onTestFinished(() => void socket.close());
  const server = {
    address: `127.0.0.1:${socket.address().port}`,
    hosts: new Map<string, readonly string[]>(),
    services: new Map<string, readonly SrvRecord[]>(),
    isBroken: false,
    questionCount: 0,
  };
  const dataOf = (name: string, type: number) =>
    type === SRV
      ? server.services.get(name)?.map(srvData)
      : server.hosts
          .get(name)
          ?.map((address) => ipaddr.parse(address).toByteArray())
          .filter(({ length }) => length === (type === A ? 4 : 16));
  socket.on('message', (query, from) => {
    server.questionCount += 1;
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (; query[at] !== 0; at += query[at]! + 1)
      labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!));
    const type = query.readUInt16BE(at + 1);
    const records = server.isBroken ? undefined : dataOf(labels.join('.').toLowerCase(), type);
    const missing = server.isBroken ? SERVER_FAILURE : NO_SUCH_NAME;
    const flags = 0x8580 + (records === undefined ? missing : 0);
    const answer = [
      ...words(query.readUInt16BE(0), flags, 1, records?.length ?? 0, 0, 0),
      ...query.subarray(HEADER_BYTES, at + 5),
      // They may be kept for an hour, which must not delay a change.
      ...(records ?? []).flatMap((data) => [
        ...words(0xc000 + HEADER_BYTES, type, 1, 0, 3_600, data.length),
        ...data,
      ]),
    ];
    socket.send(Buffer.from(answer), from.port, from.address);
  });
  return server;
}
