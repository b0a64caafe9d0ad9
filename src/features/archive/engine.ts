// The part of the archive feature that needs no sockets, and so also runs in the simulator: its
// commands, and the leader's tasks that export expired transactions and backups.

import type { MachineFeature } from '../../engine/machine/index.ts';
import type { EngineFeature } from '../../engine/replica/index.ts';
import { COMMANDS } from './commands.ts';
import { type ExportTaskDeps, exportTask } from './task.ts';

export const ARCHIVE_MACHINE: MachineFeature = { commands: COMMANDS };

export function archiveEngine(deps: ExportTaskDeps): EngineFeature {
  const leaderTasks = [exportTask('archive', deps), exportTask('backup', deps)];
  return { ...ARCHIVE_MACHINE, leaderTasks };
}
