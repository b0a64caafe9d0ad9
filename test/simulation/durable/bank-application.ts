// The planned workflows, whose steps move money at the bank.

import { type Branch, branchFromQuery, FailureError } from '../../../src/client/index.ts';
import { type Part, plannedWorkflow, type Services } from '../../support/planned-workflow.ts';
import { stacklessError } from '../../support/stackless-error.ts';
import { type Answer, encodeMovement } from '../bank.ts';
import type { Participants } from '../sim-participants.ts';
import type { Application } from './program.ts';

export const BANK = 'http://durable-bank/move';
const STATUSES = { success: 200, failure: 409, ongoing: 425, unknown: 500 };

export function bankApplication(
  participants: Participants,
  awake: () => Promise<void>,
): Application<Part[]> {
  const bank = bankServices(participants, awake);
  return {
    workflows: [plannedWorkflow(bank), plannedWorkflow(bank, 4_000)],
    serviceUrl: BANK,
    send: (request) => bank.send(request),
  };
}

/** The bank as a program reaches it, from code and by calls. */
export function bankServices(
  participants: Participants,
  awake: () => Promise<void>,
): Services & Pick<Application<unknown>, 'send'> {
  async function call({ gid, branchId, op }: Branch, payload: Uint8Array): Promise<Answer> {
    const work = { gid, branchId, op, payload };
    const answer = await participants.request(work, 2_500, () => participants.bank.serve(work));
    await awake();
    return answer;
  }
  return {
    url: BANK,
    async move(branch, movement) {
      const { kind, detail } = await call(branch, encodeMovement(movement));
      if (kind !== 'success')
        throw kind === 'failure' ? new FailureError() : stacklessError(detail);
    },
    async send({ url, body }) {
      const { kind, detail } = await call(branchFromQuery(url), body as Uint8Array);
      return { status: STATUSES[kind], text: detail };
    },
  };
}
