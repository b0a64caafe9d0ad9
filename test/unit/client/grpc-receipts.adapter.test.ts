// A try over gRPC that requires a receipt.

import { status } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { BranchCaller, UnsentCallError } from '../../../src/client/branches/branch-caller.ts';
import { GrpcChannels } from '../../../src/client/coordinator/grpc-channels.ts';
import { SYSTEM_DEPS } from '../../../src/client/deps.ts';
import { BranchError, FailureError, grpcBranchHandler } from '../../../src/client/index.ts';
import { answerOk, startGrpcService, swallowingErrors } from '../../support/grpc-service.ts';
import { deadUrl } from './lib/fake-dtm.ts';

async function tryAt(handler: Parameters<typeof startGrpcService>[0], address?: string) {
  const [service, channels] = [await startGrpcService(handler), new GrpcChannels()];
  onTestFinished(() => {
    channels.close();
    service.close();
  });
  const ids = { gid: 'g', transactionType: 'tcc', branchId: '01', op: 'try' };
  const url = `${address ?? service.address}/busi.Busi/TransIn`;
  return new BranchCaller(channels, 60_000, SYSTEM_DEPS).call({
    ...ids,
    url,
    requireReceipt: true,
  });
}

it("takes a handler's success and refusal, and no other OK", async () => {
  expect((await tryAt(grpcBranchHandler(async () => Buffer.from('held')))).text).toBe('held');
  const refuse = grpcBranchHandler(() => Promise.reject(new FailureError('sold out')));
  await expect(tryAt(refuse)).rejects.toThrow(FailureError);
  await expect(tryAt(answerOk)).rejects.toThrow(BranchError);
});

it('takes no OK that an interceptor has made of an error', async () => {
  const failing = grpcBranchHandler(() => Promise.reject(new Error('deadlock')));
  await expect(tryAt(swallowingErrors(failing))).rejects.toThrow('Assent-Verdict');
});

it('counts as unsent after a refused connection, but not if a service passes on that status', async () => {
  const { host } = new URL(await deadUrl());
  await expect(tryAt(answerOk, host)).rejects.toThrow(UnsentCallError);
  const passedOn = tryAt((_call, respond) =>
    respond({ code: status.UNAVAILABLE, details: 'No connection established' }),
  );
  await expect(passedOn).rejects.toThrow('No connection established');
  await expect(passedOn).rejects.not.toThrow(UnsentCallError);
});
