// The workflows of a family, whose steps move money at the bank.

import { familyWorkflows, type Plan } from '../../support/family-workflow.ts';
import { bankServices } from '../durable/bank-application.ts';
import type { Application } from '../durable/program.ts';
import type { Participants } from '../sim-participants.ts';

const TIMEOUT_MS = 4_000;

export function familyApplication(
  participants: Participants,
  awake: () => Promise<void>,
): Application<Plan> {
  const bank = bankServices(participants, awake);
  return {
    workflows: familyWorkflows(bank, TIMEOUT_MS),
    serviceUrl: bank.url,
    async send(request) {
      const reply = await bank.send(request);
      return request.url.startsWith(`${bank.url}/mute`) ? { status: 500, text: '' } : reply;
    },
  };
}
