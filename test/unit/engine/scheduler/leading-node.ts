// A scheduler on a node that leads.

import { SchedulerNode } from '../../../support/scheduler-node.ts';

export function leading(
  options: ConstructorParameters<typeof SchedulerNode>[0] = {},
): SchedulerNode {
  const node = new SchedulerNode(options);
  node.lead();
  return node;
}
