import { expect, it, onTestFinished, vi } from 'vitest';
import { BranchCaller } from '../../../../src/client/branches/branch-caller.ts';
import { GrpcChannels } from '../../../../src/client/coordinator/grpc-channels.ts';
import { SYSTEM_DEPS } from '../../../../src/client/deps.ts';
import { branchHandler, createRouter, generateWorkerKeys } from '../../../../src/client/index.ts';
import { workerSignerOf } from '../../../../src/client/signature/worker-signer.ts';
import { exchange } from '../../../../src/client/typed-workflows/worker/exchange.ts';
import { verdictOf } from '../../../../src/client/typed-workflows/worker/response.ts';
import { listen } from '../../../support/frameworks.ts';

const CALL = {
  gid: 'g',
  transactionType: 'tcc',
  branchId: '01',
  op: 'try',
  payload: Buffer.from('5'),
};

async function bank() {
  const { privateKeys, publicKeys } = generateWorkerKeys('orders');
  vi.stubEnv('WORKER_KEYS', JSON.stringify(privateKeys));
  onTestFinished(() => void vi.unstubAllEnvs());
  const served: unknown[] = [];
  const origin: string = await listen((request, response) =>
    serve(request, response, () => undefined),
  );
  const [serve] = createRouter(
    { '/refund': branchHandler((_branch, cents) => void served.push(cents)) },
    { signature: { workerKeys: { orders: publicKeys }, audience: origin, callers: ['orders'] } },
  ).express;
  const sign = workerSignerOf({ env: 'WORKER_KEYS' }, SYSTEM_DEPS.clock);
  const caller = new BranchCaller(new GrpcChannels(), 5_000, SYSTEM_DEPS, { sign });
  return { url: `${origin}/refund`, served, caller };
}

it('a program signs its tries and its steps', async () => {
  const { url, served, caller } = await bank();
  await caller.call({ ...CALL, url });
  await exchange(caller.send, { ...CALL, url });
  expect(served).toEqual([5, 5]);
});

it('a redirect gets no signature for another service, whose 401 is no refusal', async () => {
  const { url, served, caller } = await bank();
  const other = await listen(
    (_request, response) => void response.writeHead(307, { location: url }).end(),
  );
  const response = await exchange(caller.send, { ...CALL, url: other });
  expect(response.text).toContain('no Assent-Signature');
  expect(served).toEqual([]);
  const rule = { refusedBy: [401], trustAnyPage: true };
  expect(verdictOf(response, rule)).toBe('unknown');
});

it.each([
  ['/ads/track/', true],
  ['/bank/refund', false],
])(
  'a redirect from /ads/track to %s of the same gateway is signed: %s',
  async (location, isSigned) => {
    const { caller } = await bank();
    const signed: boolean[] = [];
    const gateway = await listen(({ headers }, response) => {
      signed.push('assent-signature' in headers);
      response.writeHead(signed.length === 1 ? 307 : 200, { location }).end();
    });
    await exchange(caller.send, { ...CALL, url: `${gateway}/ads/track` });
    expect(signed).toEqual([true, isSigned]);
  },
);
