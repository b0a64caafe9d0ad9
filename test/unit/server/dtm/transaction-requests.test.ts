import { expect, it, vi } from 'vitest';
import { TransactionRequests } from '../../../../src/server/dtm/index.ts';
import { requestsOptionsOf } from '../../../../src/server/dtm/input-defaults.ts';
import { Admission } from '../../../../src/server/listener/admission.ts';
import { AdmissionTicket } from '../../../../src/server/listener/ticket.ts';
import { configWith, FakeCoordinator, testEgress } from '../fakes.ts';

it.each([
  ['saga', 'true', true],
  ['saga', 'false', false],
  ['msg', 'true', false],
  ['tcc', 'true', false],
])('a waiting %s may be shed with api.admissionControl: %s', async (type, flag, mayShed) => {
  const config = configWith({ 'api.admissionControl': flag });
  const admission = new Admission({ inflightRequestsMax: 2, inflightBytesMax: 1_000 });
  // An accepted transaction queues only once the reserve is used up.
  while (admission.enter('progress'));
  admission.enterOverflow(0);
  admission.semaphore.tryAcquire();
  const acquire = vi.spyOn(admission.semaphore, 'acquire').mockResolvedValue(undefined);
  const submitted = new TransactionRequests(requestsOptionsOf(config), testEgress()).submit(
    new FakeCoordinator(),
    { gid: 'g', type, options: { waitResult: true } } as never,
    new AdmissionTicket(admission, { bodyBytes: 0 }),
  );
  await expect(submitted).rejects.toMatchObject({ code: 'OVERLOADED' });
  expect(acquire.mock.calls).toEqual([[5_000, mayShed]]);
});
