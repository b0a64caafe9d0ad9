// All commands, in the order of the help.

import type { Definition } from '../definition.ts';
import { AUDIT_COMMANDS } from './audit.ts';
import { CONFIG_COMMANDS } from './config.ts';

export const GROUPS: Readonly<Record<string, string>> = {
  txn: 'Finds, explains and repairs transactions.',
  job: 'Follows and stops the work on many transactions.',
  target: 'Shows, pauses and limits the services that are called.',
  alert: 'Shows the alerts.',
  topic: 'Shows and changes topics and their subscribers.',
  member: 'Shows and changes the nodes of the cluster.',
  raft: 'Shows the replicated log, and chooses the leader.',
  upgrade: 'Shows and finalizes an upgrade.',
  backup: 'Saves a backup.',
  quarantine: 'Looks through a restored cluster, and releases it.',
  config: 'Shows and changes settings.',
  audit: 'Shows, exports and verifies the audit log.',
  token: 'Makes, rotates and revokes tokens.',
  cert: 'Shows and reloads the certificates of the nodes.',
};

export const COMMANDS: readonly Definition[] = [...CONFIG_COMMANDS, ...AUDIT_COMMANDS];
