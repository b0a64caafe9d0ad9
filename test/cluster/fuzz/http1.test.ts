// What stands in front of Node's HTTP parser, against that parser: the fast path, and the escaping of URLs.

import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { TrackedMessage, takeParser } from '../../../src/server/http/parser-feed.ts';
import { SimpleHeads } from '../../../src/server/http/simple-head.ts';
import { startHttpPort } from '../../support/http-port.ts';
import { saga } from '../../unit/server/fakes.ts';
import { cut, cuts, damaged, latin1, runs, sometimesDamaged } from './bytes.ts';

const TOKENS = ['\r\n', '\n', '\r', '\r\n\r\n', '\r\n\t', ' ', ':', ',', '\0', '0', '+', '%', '?'];
const INNER =
  'POST /api/dtmsvr/abort?\xc3\xa9 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}';

const line = fc.constantFrom(
  ...['Connection: Keep-Alive', 'Connection: close', 'Content-Type: application/json'],
  ...['Transfer-Encoding: chunked', 'Transfer_Encoding: chunked', 'Content-Length: 3'],
  ...['Expect: 100-continue', 'Expect: more', 'Host: b', 'X:', 'X: GET /\xc3\xa9', '__proto__: a'],
);
const content = fc.constantFrom(
  ...[JSON.stringify(saga()), '{"gid":"g","trans_type":"tcc"}', '', INNER, `\r\n\r\n${INNER}`],
);

/** Its head, and its body with the framing. */
function requestTo(target: fc.Arbitrary<string>) {
  const method = fc.constantFrom('POST', 'POST', 'POST', 'GET', 'DELETE');
  const isChunked = fc.constantFrom(false, false, false, true);
  return fc
    .tuple(method, target, fc.array(line, { maxLength: 2 }), content, isChunked)
    .map(([verb, path, lines, text, chunked]) => {
      const framing = chunked ? 'Transfer-Encoding: chunked' : `Content-Length: ${text.length}`;
      const chunk = text === '' ? '' : `${text.length.toString(16)}\r\n${text}\r\n`;
      const head = [`${verb} ${path} HTTP/1.1`, 'Host: localhost', framing, ...lines, '', ''].join(
        '\r\n',
      );
      return { head, body: chunked ? `${chunk}0\r\n\r\n` : text };
    });
}

const usual = requestTo(
  fc.constantFrom('dtmsvr/submit', 'dtmsvr/abort', 'json-rpc').map((path) => `/api/${path}`),
);

/** What Node's parser makes of these reads: its requests, and its first error. */
function parserOf(isFed: boolean) {
  let seen: Record<string, unknown>[] = [];
  const server = createServer({ IncomingMessage: TrackedMessage }, (request) => {
    const { method, url, headers, rawHeaders } = request;
    const one = { method, url, headers: { ...headers }, rawHeaders, body: '' };
    seen.push(one);
    request.on('data', (bytes: Buffer) => (one.body += bytes.toString('latin1')));
  });
  server.on('clientError', ({ code }: NodeJS.ErrnoException) => {
    if (!seen.some((one) => 'code' in one)) seen.push({ code });
  });
  return async (reads: readonly Buffer[]) => {
    seen = [];
    const socket = new Duplex({ read: () => undefined, write: (_bytes, _as, done) => done() });
    server.emit('connection', socket);
    if (isFed) socket.on('data', takeParser(socket as never));
    for (const bytes of reads) {
      socket.push(bytes);
      await nextTurn();
    }
    const all = seen;
    seen = [];
    socket.destroy();
    await nextTurn();
    return all;
  };
}

it('Node reads every simple head alike, and the next request where its body ends', {
  tags: 'smoke',
}, async () => {
  const [parse, heads] = [parserOf(false), new SimpleHeads()];
  const next = latin1('GET /next HTTP/1.1\r\nHost: localhost\r\n\r\n');
  const inputs = damaged(
    usual.map(({ head }) => latin1(head)),
    TOKENS,
  );
  let simpleCount = 0;
  const property = fc.asyncProperty(inputs, async (bytes) => {
    const head = heads.read(bytes);
    if (head === undefined || head.bodyBytes > 10_000) return;
    simpleCount += 1;
    const { method, url, headers, rawHeaders, headBytes, bodyBytes } = head;
    const body = 'x'.repeat(bodyBytes);
    const seen = await parse([Buffer.concat([bytes.subarray(0, headBytes), latin1(body), next])]);
    expect(seen).toEqual([
      { method, url, headers, rawHeaders, body },
      expect.objectContaining({ url: '/next' }),
    ]);
  });
  await fc.assert(property, runs(10_000));
  expect(simpleCount).toBeGreaterThan(runs(500).numRuns);
});

it('with raw UTF-8 in its URLs, a connection reads as if they were escaped, and nothing else changes', async () => {
  const [plain, fed] = [parserOf(false), parserOf(true)];
  // These would make the next request begin within a body.
  const isFramedOnce = ({ head }: { head: string }) =>
    head.match(/^(Content-Length|Transfer-Encoding):/gm)?.length === 1;
  const request = requestTo(fc.constantFrom('/a', '/\xc3\xa9?\xff')).filter(isFramedOnce);
  const requests = fc.array(request, { minLength: 1, maxLength: 4 });
  const property = fc.asyncProperty(requests, cuts, async (all, places) => {
    const raw = all.map(({ head, body }) => head + body);
    const escaped = raw.map((text) => text.replace(/^(\w+) \/\xc3\xa9\?\xff/, '$1 /%c3%a9?%ff'));
    expect(await fed(cut(latin1(raw.join('')), places))).toEqual(
      await plain([latin1(escaped.join(''))]),
    );
  });
  await fc.assert(property, runs(2_000));
});

it('both values of api.stack give the same responses and operations', async () => {
  const ports = [await startHttpPort(), await startHttpPort({ 'api.stack': 'libraries' })];
  const request = sometimesDamaged(
    usual.map(({ head, body }) => latin1(head + body)),
    TOKENS,
  );
  const requests = fc.array(fc.tuple(request, fc.option(cuts, { freq: 2 })), { maxLength: 4 });
  // The fast path takes nothing before a connection's second request.
  const first = latin1('GET /api/ping HTTP/1.1\r\nHost: localhost\r\n\r\n');
  const property = fc.asyncProperty(requests, async (all) => {
    const reads = [first, ...all.flatMap(([bytes, places]) => cut(bytes, places ?? []))];
    const seen = [];
    for (const { converse, coordinator, logger } of ports) {
      const { statuses, text } = await converse(reads, true);
      const bodies = text.replace(/HTTP\/1\.1 \d{3} .*?\r\n\r\n/gs, '\n');
      const errors = logger.records.filter(({ level }) => level === 'error');
      seen.push({ statuses, bodies, operations: coordinator.requests.splice(0), errors });
    }
    expect(seen[0]).toEqual({ ...seen[1], errors: [] });
  });
  await fc.assert(property, runs(300));
});
