// Default ids with a coordinator that reports less: over gRPC, and with dtm's SQL stores.

import { status as Status } from '@grpc/grpc-js';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import { gidUsedBefore } from '../../../src/client/coordinator/refusal.ts';
import { AssentClient, serveBranch } from '../../../src/client/index.ts';
import { EMPTY_REPLY, FakeGrpcDtm } from './lib/fake-grpc-dtm.ts';
import { QUERY, started } from './lib/repeated-calls.ts';
import { LONG_TIMEOUTS } from './lib/timeouts.ts';
import { S } from './typed-workflows/world.ts';

const TAKEN =
  '(this gid belongs to another transaction: its payloads differ. Nothing was done for this request)';

it.each([
  ['prepare', "current status 'prepared', cannot prepare. FAILURE"],
  ['submit', "current status 'failed', cannot sumbmit. FAILURE"],
] as const)('over gRPC, a %s does not take another transaction for its own', async (call, text) => {
  const refusal = { kind: 'status', code: Status.ABORTED, details: `${text} ${TAKEN}` } as const;
  const dtm: FakeGrpcDtm = await FakeGrpcDtm.start(() =>
    dtm.received.length === 1 ? refusal : EMPTY_REPLY,
  );
  onTestFinished(() => dtm.stop());
  const client = new AssentClient({ endpoints: [dtm.address], protocol: 'grpc', ...LONG_TIMEOUTS });
  onTestFinished(() => client.close());
  const errors: unknown[] = [];
  await serveBranch(QUERY, async () => {
    const msg = client.msg().add({ action: 'bank:1/a.B/Pay' });
    const sent = call === 'prepare' ? msg.prepare('bank:1/a.B/Check') : msg.submit();
    await sent.catch((error: unknown) => errors.push(error));
  });
  expect(errors).toMatchObject([{ code: 'GID_TAKEN', outcome: 'unknown' }]);
  expect(dtm.received).toHaveLength(1);
});

it('a start does not give up a position whose content cannot be compared', async () => {
  const details = "current status 'submitted', cannot prepare. FAILURE";
  // dtm accepts any submit for a gid that is submitted.
  const dtm: FakeGrpcDtm = await FakeGrpcDtm.start(() =>
    dtm.received.length === 1 ? { kind: 'status', code: Status.ABORTED, details } : EMPTY_REPLY,
  );
  onTestFinished(() => dtm.stop());
  const client = new AssentClient({ endpoints: [dtm.address], protocol: 'grpc', ...LONG_TIMEOUTS });
  onTestFinished(() => client.close());
  const { body } = await serveBranch(QUERY, () =>
    Promise.allSettled([
      client.tcc(() => Promise.resolve()),
      client.saga().add({ action: 'bank:1/a.B/Pay', compensate: '' }).submit(),
    ]),
  );
  expect(body.match(/rejected/g)).toHaveLength(2);
  expect(dtm.received).toHaveLength(1);
});

it("a claim is compared by its branch if the record has no payloads, as in dtm's SQL stores", async () => {
  const { client, paid, deliver } = await started();
  const submit = Reflect.get(HttpCoordinator.prototype, 'submit');
  const spy = vi.spyOn(HttpCoordinator.prototype, 'submit');
  onTestFinished(() => spy.mockRestore());
  let isDown = true;
  spy.mockImplementation(async function (this: HttpCoordinator, request) {
    const transaction = await this.query(request.gid);
    if (transaction !== undefined) throw gidUsedBefore(request.gid, 'succeed', { transaction });
    if (isDown && request.steps?.[0]?.action !== '') throw new Error('no route');
    await submit.call(this, request);
  });
  const handler = (reads: number) => () => {
    const sagas = Array.from({ length: reads }, () => client.saga());
    const payload = sagas.map(({ gid }) => gid);
    return sagas
      .at(-1)!
      .add({ action: `${S}/ann`, compensate: '', payload })
      .submit();
  };
  expect(await deliver(handler(1))).toContain('no route');
  isDown = false;
  expect(await deliver(handler(2))).not.toContain('SUCCESS');
  expect(await deliver(handler(1))).toContain('SUCCESS');
  expect(await paid()).toEqual(['ann']);
});
