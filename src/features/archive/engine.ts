// The half of the archive that runs in the engine, and so in the simulator.

import type { MachineFeature } from '../../engine/machine/index.ts';
import type { EngineFeature } from '../../engine/replica/index.ts';
import { purgeArchived, recordExport } from './commands.ts';
import { type ExportTaskDeps, exportTask } from './task.ts';

export const ARCHIVE_MACHINE: MachineFeature = { commands: [purgeArchived, recordExport] };

export function archiveEngine(deps: ExportTaskDeps): EngineFeature {
  return {
    ...ARCHIVE_MACHINE,
    leaderTasks: [exportTask('archive', deps), exportTask('backup', deps)],
  };
}
