// A leader without a cluster, to which an operator gives admin commands.

import {
  type AdminCommand,
  decodeAdminResult,
  repairTransaction,
} from '../../../../src/engine/admin/index.ts';
import type {
  Actor,
  OperationRequest,
  RepairRequest,
} from '../../../../src/engine/commands/index.ts';
import { type NodeOptions, SchedulerNode } from '../../../support/scheduler-node.ts';

export class OperatedNode extends SchedulerNode {
  actor: Actor = { method: 'local', name: 'ann', roles: ['admin'], address: '' };

  ask(request: OperationRequest) {
    return this.applyNow(this.request(request)).operations[0]!.result;
  }

  directive<Input, Result>(command: AdminCommand<Input, Result>, input: Input): OperationRequest {
    return {
      kind: 'directive',
      name: command.name,
      input: JSON.stringify(input),
      actor: this.actor,
      reason: 'why',
    };
  }

  /** @throws the message of a refusal. */
  propose<Input, Result>(command: AdminCommand<Input, Result>, input: Input): Result {
    const result = this.ask(this.directive(command, input));
    if (result.kind !== 'success') throw new Error(result.message);
    return decodeAdminResult(result)[1] as Result;
  }

  repair(request: RepairRequest, gid = 'g') {
    return this.propose(repairTransaction, { ...request, gid });
  }

  async status(gid = 'g'): Promise<string | undefined> {
    return (await this.statuses(gid))[0];
  }
}

/** A leader whose calls of `url` give no result. */
export function failingAt(url: string, options: NodeOptions = {}): OperatedNode {
  const node = new OperatedNode(options);
  node.caller.answer = (call) => ({ kind: call.url === url ? 'unknown' : 'success' });
  node.lead();
  return node;
}
