// One attempt of a call with an idempotency key: what is sent, and what counts as never sent.

import { expect, it, vi } from 'vitest';
import type { Context } from '../../../../src/client/context.ts';
import { AttemptError } from '../../../../src/client/coordinator/failover.ts';
import type { Transport } from '../../../../src/client/coordinator/http-request.ts';
import type { HttpResponse } from '../../../../src/client/coordinator/http-response.ts';
import { SYSTEM_CLOCK } from '../../../../src/client/core/clock.ts';
import { createWorkflow } from '../../../../src/client/index.ts';
import { callStep } from '../../../../src/client/typed-workflows/steps/steps.ts';
import { attempt } from '../../../../src/client/typed-workflows/worker/attempt.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';

const CHARGES = 'http://pay/charges';
const EXPIRES_MS = 1_000_000;
const RECORDED = { 'Idempotency-Key': 'recorded', 'Content-Type': 'recorded' };
const OK: HttpResponse = { status: 200, assentCode: undefined, bytes: Buffer.alloc(0), text: '' };
const REFUSED = new AttemptError('ECONNREFUSED', 'none');

function charge(send: Transport, { waitedMs = 0, headers = {} } = {}) {
  const workflow = createWorkflow({ name: 'order', run: async () => undefined });
  const work = callStep(workflow, 'a', {
    url: CHARGES,
    ...WITH_KEY,
    headers,
    compensate: false,
  }).work!;
  const request = { url: CHARGES, method: 'POST', headers: RECORDED, body: '{}' };
  const key = { key: 'recorded', expires_in_ms: EXPIRES_MS, header: 'Idempotency-Key', request };
  const context = {
    clock: SYSTEM_CLOCK,
    caller: { timeoutMs: 60_000, send },
  } as unknown as Context;
  const task = { gid: 'g', name: 'a', op: 'action', number: 1, keepsBody: false } as const;
  return attempt(
    context,
    { ...task, action: work.action, work, key, waitedMs },
    new AbortController(),
  );
}

it('a refused connection counts as never sent, but not behind a redirect', async () => {
  const send = vi.fn<Transport>().mockRejectedValue(REFUSED);
  expect(await charge(send)).toMatchObject({ outcome: 'unknown', not_sent: true });
  const raw = { location: '/receipt' } as NonNullable<HttpResponse['raw']>;
  send.mockClear().mockResolvedValueOnce({ ...OK, status: 303, raw });
  expect(await charge(send)).not.toHaveProperty('not_sent');
  expect(send).toHaveBeenCalledTimes(2);
});

it('sends nothing with a key that has expired since the run asked for it', async () => {
  const send = vi.fn<Transport>().mockResolvedValue(OK);
  expect(await charge(send, { waitedMs: EXPIRES_MS })).toMatchObject({ not_sent: true });
  expect(send).not.toHaveBeenCalled();
  expect(await charge(send, { waitedMs: EXPIRES_MS - 1 })).toMatchObject({ status: 'succeed' });
});

it("today's headers replace neither the key nor the content type", async () => {
  const send = vi.fn<Transport>().mockResolvedValue(OK);
  const headers = { 'IDEMPOTENCY-KEY': 'new', 'content-type': 'new', 'X-Key': 'new' };
  await charge(send, { headers });
  expect(send.mock.calls[0]?.[0].headers).toEqual({ ...RECORDED, 'X-Key': 'new' });
});
