// What schedules add to the state machine.

import type { MachineFeature } from '../../engine/machine/index.ts';
import { advanceSchedules } from './advance.ts';
import {
  acknowledgeSchedule,
  backfillSchedule,
  declareSchedule,
  deleteSchedule,
  pauseSchedule,
  resumeSchedule,
  triggerSchedule,
} from './commands.ts';
import { placeholderOf } from './placeholder.ts';
import { RUN_LISTENER } from './runs.ts';

export const SCHEDULES_MACHINE: MachineFeature = {
  commands: [
    acknowledgeSchedule,
    advanceSchedules,
    backfillSchedule,
    declareSchedule,
    deleteSchedule,
    pauseSchedule,
    resumeSchedule,
    triggerSchedule,
  ],
  statusListener: () => RUN_LISTENER,
  findPlanned: placeholderOf,
};
