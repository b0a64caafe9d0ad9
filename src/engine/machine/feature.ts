// What a feature adds to the state machine. All of it is deterministic (machine.ts M1).

import type { AdminCommand } from '../admin/index.ts';
import type { StatusListener } from '../commands/index.ts';

export interface MachineFeature {
  readonly commands?: readonly AdminCommand[];
  /** Called once for each machine. */
  readonly statusListener?: () => StatusListener;
}
