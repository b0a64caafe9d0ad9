// The state machine, which dispatches each command to the code that executes it.

export { type FindPlanned, findPlannedOf, type MachineFeature } from './feature.ts';
export { Machine, type MachineOptions } from './machine.ts';
