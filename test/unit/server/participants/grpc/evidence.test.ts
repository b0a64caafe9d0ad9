// Errors, barrier hints and receipts between the node's caller and the client's handler, over gRPC.

import { expect, it } from 'vitest';
import { grpcBranchHandler } from '../../../../../src/client/index.ts';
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
