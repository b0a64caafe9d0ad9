// One table of responses, read three times: by `flow.call`, by the cluster for a workflow's
// compensation, and by the cluster for a saga.

import assert from 'node:assert/strict';
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { FailureError, typed } from '../../../../src/client/index.ts';
import { retryAfterMsOf } from '../../../../src/shared/responses/retry-after.ts';
import type { Verdict } from '../../../../src/shared/responses/step-response.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { CLUSTER_URL } from '../../../../src/testing/messages.ts';
import { begun, S, type World, world } from './world.ts';

interface Reply {
  readonly status: number;
  readonly body?: string | Uint8Array;
  readonly headers?: Record<string, string>;
  /** The status of a redirect that leads to it. */
  readonly via?: number;
}

const FAILURE = '{"dtm_result":"FAILURE","message":"no funds"}';
const PAGE = '<!DOCTYPE html>\n<html><body>Sign in</body></html>';
const ok = (body: string): Reply => ({ status: 200, body });
const coded = (coding: string, body: string | Uint8Array, status = 200): Reply => ({
  status,
  body,
  headers: { 'content-encoding': coding },
});

/** The last column is the verdict of a saga of dtm's clients, where dtm's protocol demands another. */
const TABLE: readonly [string, Reply, Verdict, Verdict?][] = [
  ['200', ok('{}'), 'success'],
  ['201', { status: 201, body: '{}' }, 'success', 'unknown'],
  ['204', { status: 204 }, 'success', 'unknown'],
  ['XML', ok('<?xml version="1.0"?><Envelope><Body>paid</Body></Envelope>'), 'success'],
  ['a word in the data', ok('{"note":"after a FAILURE"}'), 'success', 'failure'],
  [
    'a stated success with a failure inside',
    ok(`{"last":${FAILURE},"dtm_result":"SUCCESS"}`),
    'success',
    'failure',
  ],
  [
    'a stated ongoing with a failure inside',
    ok(`{"data":${FAILURE},"dtm_result":"ONGOING"}`),
    'ongoing',
  ],
  [
    'a stated failure with an ongoing inside',
    ok('{"data":{"dtm_result":"ONGOING"},"dtm_result":"FAILURE"}'),
    'failure',
    'ongoing',
  ],
  ["a failure in a user's text", ok(JSON.stringify({ memo: FAILURE })), 'success', 'failure'],
  ['the same in a list', ok(JSON.stringify([FAILURE])), 'success', 'failure'],
  ['a word that a handler has escaped', ok('{"dtm_result":"\\u0046AILURE"}'), 'success'],
  ['an HTML page', ok(PAGE), 'unknown', 'success'],
  ['an HTML page behind a comment', ok('\ufeff<!-- sso --><html lang="en">'), 'unknown', 'success'],
  ['a stated failure', ok(FAILURE), 'failure'],
  ['one behind a byte order mark', ok(`\ufeff${FAILURE}`), 'failure'],
  ['one behind a warning', ok(`<b>Notice</b>: undefined index\n${FAILURE}`), 'failure'],
  ['one that is cut off', ok(FAILURE.slice(0, -5)), 'failure'],
  ['one in an envelope', ok(`{"data":${FAILURE}}`), 'failure'],
  ['one that is encoded twice', ok(JSON.stringify(FAILURE)), 'failure'],
  [
    'one at the end of a long body',
    ok(`{"log":"${'x'.repeat(100_000)}","dtm_result":"FAILURE"}`),
    'failure',
  ],
  ['the word alone', ok('FAILURE\n'), 'failure'],
  ['the word as JSON', ok('"FAILURE"'), 'failure'],
  ['a stated ongoing', ok('\ufeff{"dtm_result":"ONGOING"}'), 'ongoing'],
  ['409', { status: 409, body: 'no' }, 'failure'],
  ['409 that states ongoing', { status: 409, body: '{"dtm_result":"ONGOING"}' }, 'ongoing'],
  ['425 that states a failure', { status: 425, body: FAILURE }, 'ongoing'],
  ['503 that states a failure', { status: 503, body: FAILURE }, 'failure'],
  [
    '500 with the error of a dtm library',
    { status: 500, body: '{"message":"no funds FAILURE"}' },
    'failure',
  ],
  ['502 of a gateway', { status: 502, body: 'SSLV3_ALERT_HANDSHAKE FAILURE' }, 'unknown'],
  ['404', { status: 404 }, 'unknown'],
  ['gzip', coded('gzip', gzipSync(FAILURE)), 'failure'],
  ['a success in gzip', coded('gzip', gzipSync('{}')), 'success'],
  ['deflate', coded('deflate', deflateSync(FAILURE)), 'failure'],
  ['raw deflate', coded('deflate', deflateRawSync(FAILURE)), 'unknown'],
  ['br in gzip', coded('br, gzip', gzipSync(brotliCompressSync(FAILURE))), 'failure'],
  ['a character set as the coding', coded('UTF-8', FAILURE), 'failure'],
  ['damaged gzip', coded('gzip', gzipSync('{}').subarray(0, 12)), 'unknown'],
  ['an unknown compression', coded('zstd', new Uint8Array([0x28, 0xb5, 0x2f, 0xfd, 0])), 'unknown'],
  ['409 in damaged gzip', coded('gzip', 'x', 409), 'unknown'],
  ['307 to a success', { ...ok('{}'), via: 307 }, 'success'],
  ['308 to a 409', { status: 409, body: '{}', via: 308 }, 'failure'],
  ['307 to a page', { ...ok(PAGE), via: 307 }, 'unknown'],
  ['302 to JSON', { ...ok('{}'), via: 302 }, 'unknown'],
  ['303 to a stated failure', { ...ok(FAILURE), via: 303 }, 'failure'],
  ['a redirect without an address', { status: 302 }, 'unknown'],
  ['a redirect without an end', { status: 307, headers: { location: '/call' } }, 'unknown'],
];

const CALL = `${S}/call`;

/** Each has the call made once, and returns its op. */
const READERS = {
  step: (at: World) =>
    begun(at, (flow) =>
      flow.call('a', { url: CALL, retry: { initialInterval: '10s' }, compensate: false }),
    ).then(() => 'action'),
  compensation: (at: World) =>
    begun(at, async (flow) => {
      await flow.call('a', { url: `${S}/other`, compensate: { url: CALL } });
      throw new FailureError('no');
    }).then(() => 'compensate'),
  'saga of dtm': ({ cluster }: World) => {
    assert(cluster instanceof MemoryCluster);
    const saga = { gid: 'g', trans_type: 'saga', steps: [{ action: CALL }], payloads: ['{}'] };
    const [url, body] = [
      new URL(`${CLUSTER_URL}/api/dtmsvr/submit`),
      Buffer.from(JSON.stringify(saga)),
    ];
    const request = { from: 'program', method: 'POST', url, headers: [], body };
    return cluster.run(cluster.network.send(request as never)).then(() => 'action');
  },
  saga: ({ cluster }: World, retryLimit = 0) =>
    cluster
      .run(
        cluster.client
          .saga({ gid: 'g', retryLimit })
          .add({ action: CALL, compensate: '' })
          .submit(),
      )
      .then(() => 'action'),
};

async function serving({ status, body, headers = {}, via }: Reply): Promise<World> {
  const at = await world();
  const reply = () => new Response((body as string | undefined) ?? null, { status, headers });
  at.answers.set(via === undefined ? '/call' : '/moved', reply);
  if (via !== undefined)
    at.answers.set(
      '/call',
      () => new Response(null, { status: via, headers: { location: '/moved' } }),
    );
  return at;
}

async function verdictIn({ cluster }: World, op: string): Promise<Verdict> {
  await cluster.skip('100ms');
  const row = (await cluster.run(cluster.client.query('g')))?.branches.find((one) => one.op === op);
  if (row?.status !== 'prepared') return row?.status === 'succeed' ? 'success' : 'failure';
  expect(row.attemptCount).toBe(1);
  if (/^it answered that it has not finished/.test(row.lastError ?? '')) return 'ongoing';
  return /^it answered that it failed/.test(row.lastError ?? '') ? 'failure' : 'unknown';
}

it.each(TABLE)('%s', async (...[, reply, verdict, ofSaga = verdict]) => {
  const verdicts: Record<string, Verdict> = {};
  for (const [name, read] of Object.entries(READERS)) {
    const at = await serving(reply);
    verdicts[name] = await verdictIn(at, await read(at));
  }
  expect(verdicts).toEqual({
    step: verdict,
    compensation: verdict,
    saga: verdict,
    'saga of dtm': ofSaga,
  });
});

it.each<[string, Reply, unknown]>([
  ['a byte order mark', ok('\ufeff{"id":7}'), { id: 7 }],
  ['gzip', coded('gzip', gzipSync('{"id":7}')), { id: 7 }],
  ['a redirect', { ...ok('{"id":7}'), via: 307 }, { id: 7 }],
  ['a text like the mark of an unrecorded result', ok('!unrecorded: x'), '!unrecorded: x'],
  ['a page that is trusted', ok(PAGE), PAGE],
])('the result is read behind %s', async (_, reply, succeeded) => {
  const at = await serving(reply);
  const handle = await begun(at, (flow) =>
    flow.call('a', {
      url: CALL,
      result: typed(),
      trustAnyPage: succeeded === PAGE,
      compensate: false,
    }),
  );
  expect(await at.failure(handle)).toEqual({ succeeded });
});

it('the headers of a step do not follow a redirect to another host', async () => {
  const at = await serving({ status: 307, headers: { location: 'http://other/call' } });
  const keys: unknown[] = [];
  at.cluster.serve('http://other', ({ headers }) =>
    Response.json(keys.push(headers.get('x-key')) && {}),
  );
  await at.failure(
    await begun(at, (flow) =>
      flow.call('a', { url: CALL, headers: { 'x-key': 'secret' }, compensate: false }),
    ),
  );
  expect(keys).toEqual([null]);
});

describe.each(
  Object.entries({ ...READERS, 'saga with a retry limit': (at: World) => READERS.saga(at, 5) }),
)('Retry-After for a %s', (_name, read) => {
  it.each<[number, (now: Date) => string, number]>([
    [429, () => '120', 120_000],
    [425, () => '120', 120_000],
    [503, (now) => new Date(now.getTime() + 120_000).toUTCString(), 120_000],
    [503, () => '999999999999', 3_600_000],
  ])('is honoured within its bound: %i, %#', async (status, header, waitMs) => {
    const at = await world();
    at.answers.set(
      '/call',
      () => new Response(null, { status, headers: { 'retry-after': header(at.cluster.now()) } }),
    );
    await read(at);
    await at.cluster.skip(waitMs + 2_000);
    const [first, second] = at.cluster.calls.filter(({ url }) => url === CALL);
    // A date has whole seconds.
    expect(second!.atMs - first!.atMs).toBeGreaterThan(waitMs - 1_000);
  });
});

it.each([
  [' 8 ', 8_000],
  ['Thu, 01 Jan 1970 00:00:09 GMT', 9_000],
  ['Thu Jan  1 00:00:09 1970', 9_000],
  ['-1', 0],
  ['1.5', 0],
  ['soon', 0],
  [undefined, 0],
])('Retry-After: %s is read as %i ms', (header, waitMs) => {
  expect(retryAfterMsOf(header, 0)).toBe(waitMs);
});
