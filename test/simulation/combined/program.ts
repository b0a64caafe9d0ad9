// One process of the level's application.

import { PAYOUT_WORKFLOWS, PAYOUTS_URL } from './payouts.ts';
import { ApplicationProcess } from './process.ts';
import { SETTLEMENT_WORKFLOWS, SETTLEMENTS_URL } from './settlements.ts';
import { type WorkflowDeps, Workflows } from './workflows.ts';
import type { World } from './world.ts';

/** The wallet has a barrier, and the bank takes idempotency keys. */
const WITHOUT_RECEIPTS = ['http://mail', PAYOUTS_URL, SETTLEMENTS_URL];

export class Program extends ApplicationProcess {
  readonly workflows: Workflows;

  constructor(world: World, name: string, deps: WorkflowDeps) {
    let workflows: Workflows;
    super(world, name, {
      send: deps.send,
      withoutReceipts: WITHOUT_RECEIPTS,
      workflowsWith(send) {
        workflows = new Workflows({ ...deps, send });
        return [...workflows.all, ...SETTLEMENT_WORKFLOWS, ...PAYOUT_WORKFLOWS];
      },
    });
    this.workflows = workflows!;
  }
}
