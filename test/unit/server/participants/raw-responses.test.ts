// Every response has its outcome, over HTTP and HTTPS (docs/internals/protocol.md §4.4).

import { describe, expect, it } from 'vitest';
import { sendHttp } from '../../../../src/client/coordinator/http-request.ts';
import { RAW_ANSWERS } from '../../../support/raw-responses.ts';
import { branchCall, callOnce } from '../../../support/scheduler-http.ts';
import { rawService, response, SCHEMES, secureCallers } from '../../../support/secure-callers.ts';

describe.each(SCHEMES)('over %s', (scheme) => {
  it('every answer of the corpus has its outcome, and none is called missing', async () => {
    const { origin } = await rawService(scheme, (socket, path) => {
      const { text, ends } = RAW_ANSWERS[Number(path.slice(1))]!;
      if (ends) socket.end(text, 'latin1');
      else socket.write(text, 'latin1');
    });
    const { http } = await secureCallers();
    const wrong: unknown[] = [];
    for (const [number, { name, kind }] of RAW_ANSWERS.entries()) {
      const call = branchCall(`${origin}/${number}`);
      let outcome = await callOnce(http, call);
      // The service was closing the connection of the previous call. The scheduler retries that too.
      if (outcome.kind === 'notSent' && RAW_ANSWERS[number - 1]?.ends)
        outcome = await callOnce(http, call);
      if (outcome.kind !== kind || /no answer/.test(JSON.stringify(outcome)))
        wrong.push({ name, outcome });
    }
    expect(wrong).toEqual([]);
  });

  it.each([
    ['a length twice', response(200, '', 'Content-Length: 0\r\n'), 'Duplicate Content-Length'],
    ['lines without CR', response(200).replaceAll('\r', ''), 'CR'],
    ['100 Continue', `HTTP/1.1 100 Continue\r\n\r\n${response(200)}`, '100 Continue'],
    [
      'a packed transfer',
      response(200, '').replace(/Content.*/, 'Transfer-Encoding: gzip'),
      'coding',
    ],
  ])('%s gives an unknown outcome that says why, and ends the connection', async (_, text, why) => {
    const { origin, connections } = await rawService(scheme, (socket) => socket.write(text));
    const { http } = await secureCallers({ watchMs: 0, keepAliveMs: 60_000 });
    await callOnce(http, branchCall(origin));
    const outcome = await callOnce(http, branchCall(origin));
    expect(outcome).toMatchObject({ kind: 'unknown', error: { delivery: 'sent' } });
    expect(JSON.stringify(outcome)).toMatch(new RegExp(`cannot be read: .*${why}`));
    expect(connections).toHaveLength(2);
  });
});

it.each([
  ['gzip as a transfer coding: 200 that refuses', false],
  ['gzip labelled "identity": 200 that refuses', false],
  ['gzip labelled "identity": 200 that refuses', true],
  ['200 in UTF-16', false],
  ['200 in UTF-16', true],
])('the client takes no success from %s (avoidsFetch: %s)', async (form, avoidsFetch) => {
  const { text } = RAW_ANSWERS.find(({ name }) => name === form)!;
  const { port } = await rawService('http', (socket) => socket.end(text, 'latin1'));
  const answer = sendHttp({ method: 'GET', url: `http://127.0.0.1:${port}/`, avoidsFetch });
  await expect(answer).rejects.toThrow('in a form that cannot be read');
});
