// Damaged HTTP/1.1, sent to the HTTP port.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { startHttpPort } from '../../support/http-port.ts';
import { saga } from '../../unit/server/fakes.ts';
import { cut, cuts, latin1, runs, sometimesDamaged } from './bytes.ts';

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

it('a connection executes no request that it does not respond to, and keeps nothing', async () => {
  const { converse, coordinator, logger, metrics } = await startHttpPort();
  const request = sometimesDamaged(
    usual.map(({ head, body }) => latin1(head + body)),
    TOKENS,
  );
  const requests = fc.array(fc.tuple(request, fc.option(cuts, { freq: 2 })), { maxLength: 4 });
  let executedCount = 0;
  const property = fc.asyncProperty(requests, async (all) => {
    const reads = all.flatMap(([bytes, places]) => cut(bytes, places ?? []));
    const { statuses } = await converse(reads, true);
    const operations = coordinator.requests.splice(0);
    executedCount += operations.length;
    expect(operations.length).toBeLessThanOrEqual(statuses.filter((one) => one === 200).length);
  });
  await fc.assert(property, runs(300));
  expect(executedCount).toBeGreaterThan(0);
  expect(logger.records.filter(({ level }) => level === 'error')).toEqual([]);
  const gauges = async () => (await metrics.text()).match(/^assent_api_(inflight|conn).* \d+$/gm);
  await expect.poll(gauges).toEqual(Array(3).fill(expect.stringMatching(/ 0$/)));
});
