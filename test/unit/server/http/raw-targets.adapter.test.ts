// Raw UTF-8 in a URL works whatever came before it on the connection, and however it is cut.

import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it } from 'vitest';
import { startHttpPort } from '../../../support/http-port.ts';
import { saga } from '../fakes.ts';

const TOPIC = '订单1';
const SUBSCRIBE = `GET /api/dtmsvr/subscribe?topic=${TOPIC}&url=http://a/é HTTP/1.1\r\nHost: localhost\r\n`;
const LAST = `${SUBSCRIBE}Connection: close\r\n\r\n`;
/** It looks like a request line, also behind an empty line, and must arrive as it is. */
const PAYLOAD = 'GET /订单 HTTP/1.1';
const BODY = `\r\n\r\n${JSON.stringify(saga({ payloads: [PAYLOAD] }))}`;
const LENGTH = Buffer.byteLength(BODY);
const POST = 'POST /api/dtmsvr/submit HTTP/1.1\r\nHost: localhost\r\n';
const PLAIN = `${POST}Content-Length: ${LENGTH}\r\n\r\n${BODY}`;
const CHUNKED = `${POST}Transfer-Encoding: chunked\r\n\r\n${LENGTH.toString(16)}\r\n${BODY}\r\n0\r\n`;

const BEFORE: readonly (readonly [string, string, number[]])[] = [
  ['nothing', '', []],
  ['empty lines', '\r\n\r\n', []],
  ['a plain POST', PLAIN, [200]],
  ['a chunked POST', `${CHUNKED}\r\n`, [200]],
  ['trailers', `${CHUNKED}X-T: é\r\n\r\n`, [200]],
  ['an unusual header', PLAIN.replace('Host: localhost', 'Host:localhost\r\nX: GET /é'), [200]],
  [
    'an upgrade',
    PLAIN.replace('Host: localhost', 'Host: localhost\r\nConnection: Upgrade\r\nUpgrade: h2c'),
    [200],
  ],
  [
    'an expectation',
    PLAIN.replace('Host: localhost', 'Host: localhost\r\nExpect: 100-continue'),
    [100, 200],
  ],
  [
    'a request that Node refuses itself',
    PLAIN.replace('Host: localhost', 'Host: localhost\r\nExpect: x'),
    [417],
  ],
];

it.each(BEFORE)('behind %s', async (_what, before, statuses) => {
  const { converse, coordinator } = await startHttpPort();
  const bytes = Buffer.from(before + LAST);
  const ways = [
    [bytes],
    [before, LAST].map((text) => Buffer.from(text)),
    [...bytes].map((byte) => Buffer.of(byte)),
  ];
  for (const pieces of ways) {
    coordinator.requests.length = 0;
    expect((await converse(pieces)).statuses).toEqual([...statuses, 200]);
    const submit = { transaction: { payloads: [Buffer.from(PAYLOAD)] } };
    expect(coordinator.requests).toMatchObject([
      ...(statuses.includes(200) ? [submit] : []),
      { kind: 'subscribe', topic: TOPIC, url: 'http://a/é' },
    ]);
  }
});

it('in a POST, behind others that the fast path could take', async () => {
  const { converse } = await startHttpPort();
  const pieces = [PLAIN, PLAIN, PLAIN.replace('submit', 'submit?note=é'), PLAIN, LAST];
  const { statuses } = await converse(pieces.map((text) => Buffer.from(text)));
  expect(statuses).toEqual([200, 200, 200, 200, 200]);
});

it('in a pipeline whose responses make Node pause the connection', async () => {
  const { port, coordinator } = await startHttpPort();
  // Node responds to each of these itself, behind the first, whose response is still to come.
  const refused = 'GET /é HTTP/1.1\r\nHost: localhost\r\nExpect: x\r\n\r\n';
  const socket = connect(port, '127.0.0.1');
  let text = '';
  socket.on('data', (bytes) => (text += bytes.toString()));
  socket.write(`${SUBSCRIBE}\r\n${refused.repeat(1_000)}${LAST}`);
  await once(socket, 'close');
  expect([text.match(/HTTP\/1.1 417/g)?.length, coordinator.requests.length]).toEqual([1_000, 2]);
});

it.each(['\r\n\r\n', '\n\r\n', '\r\n'])(
  'leaves a body alone whose head began behind more empty lines than are looked at, before %j',
  async (rest) => {
    const { converse, coordinator } = await startHttpPort();
    const json = JSON.stringify(saga({ payloads: [PAYLOAD] }));
    const padded = `${'\n'.repeat(100)}${json}`;
    const length = Buffer.byteLength(padded).toString(16);
    const first = `${POST}Transfer-Encoding: chunked\r\n\r\n${length}\r\n${padded}\r\n0\r\n\r\n`;
    const head = `${POST}Content-Length: ${Buffer.byteLength(json)}\r\n\r\n`;
    // Escapes would lengthen the body, and its end would be read as the next request.
    const pieces = [first + head.slice(0, -rest.length), rest + json, LAST];
    const { statuses } = await converse(pieces.map((text) => Buffer.from(text)));
    expect(statuses).toEqual([200, 200, 200]);
    const submit = { transaction: { payloads: [Buffer.from(PAYLOAD)] } };
    expect(coordinator.requests).toMatchObject([submit, submit, { topic: TOPIC }]);
  },
);
