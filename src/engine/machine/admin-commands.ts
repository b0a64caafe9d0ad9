// The engine's built-in admin commands. Optional features add their own (machine.ts).

import type { AdminCommand, AdminCommands } from '../admin/index.ts';
import {
  acknowledgeWorkflow,
  acknowledgeWorkflows,
  changeSettings,
  changeTarget,
  changeTargetPath,
  declareMembers,
  discardTransaction,
  drainPausedQueue,
  dropQuotes,
  endQuarantineAfterMove,
  expireHistory,
  holdLeader,
  migrateHistory,
  pauseTransactions,
  propagateForceStops,
  recordAlerts,
  recordLeaderMove,
  recordMemberStep,
  recordNote,
  recordReachability,
  releaseConcurrencyKey,
  repairTransaction,
  restartHistoryMigration,
  resumeTransactions,
  signalWorkflow,
  suspendRestored,
  sweepTombstones,
  wakeQueuedWorkflows,
} from '../admin/index.ts';
import { changeToken, logIn, logOut, revokeLogin } from '../authorization/index.ts';

const BUILT_IN_COMMANDS: readonly AdminCommand[] = [
  changeSettings,
  changeToken,
  logIn,
  logOut,
  revokeLogin,
  changeTarget,
  changeTargetPath,
  recordNote,
  repairTransaction,
  propagateForceStops,
  discardTransaction,
  suspendRestored,
  endQuarantineAfterMove,
  recordAlerts,
  recordReachability,
  expireHistory,
  migrateHistory,
  restartHistoryMigration,
  sweepTombstones,
  dropQuotes,
  declareMembers,
  recordMemberStep,
  recordLeaderMove,
  holdLeader,
  signalWorkflow,
  wakeQueuedWorkflows,
  releaseConcurrencyKey,
  acknowledgeWorkflow,
  acknowledgeWorkflows,
  pauseTransactions,
  resumeTransactions,
  drainPausedQueue,
];

/** @throws if two commands have the same name. */
export function commandsByName(featureCommands: readonly AdminCommand[]): AdminCommands {
  const commands = new Map<string, AdminCommand>();
  for (const command of [...BUILT_IN_COMMANDS, ...featureCommands]) {
    if (commands.has(command.name)) throw new Error(`two admin commands are named ${command.name}`);
    commands.set(command.name, command);
  }
  return commands;
}
