// The engine's own admin commands. Features bring theirs (machine.ts).

import { inviteWorkflows } from '../permits/invitations.ts';
import { recordAlerts } from './alerts.ts';
import { recordNote } from './audit.ts';
import type { AdminCommand, AdminCommands } from './command.ts';
import { changeToken, logIn, logOut, revokeLogin } from './credentials.ts';
import { discardTransaction } from './discard.ts';
import { expireHistory, migrateHistory, restartHistoryMigration } from './history.ts';
import { holdLeader, recordLeaderMove } from './leader-moves.ts';
import { declareMembers, recordMemberStep } from './membership.ts';
import { releaseMoved } from './quarantine.ts';
import { holdInherited, repairTransaction } from './repairs.ts';
import { changeSettings } from './settings.ts';
import { signalWorkflow } from './signals.ts';
import { changeTarget, changeTargetPath, recordReaches } from './targets.ts';

const OWN: readonly AdminCommand[] = [
  changeSettings,
  changeToken,
  logIn,
  logOut,
  revokeLogin,
  changeTarget,
  changeTargetPath,
  recordNote,
  repairTransaction,
  discardTransaction,
  holdInherited,
  releaseMoved,
  recordAlerts,
  recordReaches,
  expireHistory,
  migrateHistory,
  restartHistoryMigration,
  declareMembers,
  recordMemberStep,
  recordLeaderMove,
  holdLeader,
  signalWorkflow,
  inviteWorkflows,
];

/** @throws if two commands have the same name. */
export function commandsByName(ofFeatures: readonly AdminCommand[]): AdminCommands {
  const commands = new Map<string, AdminCommand>();
  for (const command of [...OWN, ...ofFeatures]) {
    if (commands.has(command.name)) throw new Error(`two admin commands are named ${command.name}`);
    commands.set(command.name, command);
  }
  return commands;
}
