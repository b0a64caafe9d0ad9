// Errors, barrier hints and receipts between the node's caller and the client's handler, over gRPC.

import { expect, it } from 'vitest';
import { FailureError, grpcBranchHandler, OngoingError } from '../../../../../src/client/index.ts';
import { swallowingErrors } from '../../../../support/grpc-service.ts';
import { callOnce } from '../../../../support/scheduler-http.ts';
import { caller, closeAfterEach, grpcCall, service } from './caller-fixture.ts';

closeAfterEach();

it('a handler gets the hints, and its response has a receipt and a typed error', async () => {
  const { address } = await service(
    grpcBranchHandler((branch) => {
      branch.recorded.push(...branch.hints.ids);
      return Promise.reject(new Error('deadlock'));
    }),
  );
  const call = grpcCall(address, { barrierHints: { barrier_ids: '01.02' } });
  expect(await callOnce(caller(), call)).toMatchObject({
    receipt: '01.02',
    error: { kind: 'grpc_unknown', delivery: 'sent' },
  });
});

it.each([
  [new Error('deadlock'), true],
  [new FailureError('no funds'), true],
  [new OngoingError('soon'), true],
  [undefined, undefined],
])('the verdict of a handler that gave %s outlasts an interceptor', async (error, isDenied) => {
  const handler = grpcBranchHandler(() =>
    error === undefined ? Promise.resolve(Buffer.alloc(0)) : Promise.reject(error),
  );
  const { address } = await service(swallowingErrors(handler));
  const outcome = await callOnce(caller(), grpcCall(address));
  expect(outcome.kind === 'success' && outcome.isSuccessDenied).toBe(isDenied);
});
