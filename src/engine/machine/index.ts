// The state machine: it dispatches each command to the folders before it.

export type { MachineFeature } from './feature.ts';
export { Machine, type MachineOptions } from './machine.ts';
