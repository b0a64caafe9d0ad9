// A leader without a cluster, to which an operator gives directives.

import type {
  Actor,
  DirectiveAnswer,
  DirectiveInput,
  DirectiveName,
  OperationRequest,
  RepairRequest,
} from '../../../../src/engine/machine/index.ts';
import { SchedulerNode } from '../../../helpers/scheduler-node.ts';

export class OperatedNode extends SchedulerNode {
  actor: Actor = { method: 'local', name: 'ann', roles: ['admin'], address: '' };

  ask(request: OperationRequest) {
    return this.applyNow(this.request(request)).operations[0]!.result;
  }

  directive<N extends DirectiveName>(name: N, input: DirectiveInput<N>): OperationRequest {
    return {
      kind: 'directive',
      name,
      input: JSON.stringify(input),
      actor: this.actor,
      reason: 'why',
    };
  }

  /** @throws the message of a refusal. */
  direct<N extends DirectiveName>(name: N, input: DirectiveInput<N>): DirectiveAnswer<N> {
    const result = this.ask(this.directive(name, input));
    if (result.kind !== 'success') throw new Error(result.message);
    return (JSON.parse(result.answer!) as { answer: DirectiveAnswer<N> }).answer;
  }

  repair(request: RepairRequest, gid = 'g') {
    return this.direct('repairTransaction', { ...request, gid });
  }

  async status(gid = 'g'): Promise<string | undefined> {
    return (await this.statuses(gid))[0];
  }
}

/** A leader whose calls of `url` give no result. */
export function failingAt(url: string): OperatedNode {
  const node = new OperatedNode();
  node.caller.answer = (call) => ({ kind: call.url === url ? 'unknown' : 'success' });
  node.lead();
  return node;
}
