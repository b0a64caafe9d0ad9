// All commands, in the order of the help.

import { command, type Definition } from '../definition.ts';
import { choice } from '../parameters.ts';
import { ACCESS_COMMANDS } from './access.ts';
import { AUDIT_COMMANDS } from './audit.ts';
import { CERTIFICATE_COMMANDS } from './certificates.ts';
import { CHECK_COMMANDS } from './check.ts';
import { CONFIG_COMMANDS } from './config.ts';
import { DEBUGGING_COMMANDS } from './debugging.ts';
import { DISCARD_COMMAND } from './discard.ts';
import { EVENTS_COMMAND } from './events.ts';
import { JOB_COMMANDS } from './jobs.ts';
import { MEMBER_COMMANDS } from './members.ts';
import { RAFT_COMMANDS } from './raft.ts';
import { REPAIR_COMMANDS } from './repairs.ts';
import { RESCUE_COMMANDS } from './rescue.ts';
import { SAFEKEEPING_COMMANDS } from './safekeeping.ts';
import { STUCK_COMMAND } from './stuck.ts';
import { TARGET_COMMANDS } from './targets.ts';
import { TOP_COMMAND } from './top.ts';
import { TOPIC_COMMANDS } from './topics.ts';
import { TRANSACTION_COMMANDS } from './transactions.ts';
import { WEBHOOK_COMMANDS } from './webhooks.ts';

export const GROUPS: Readonly<Record<string, string>> = {
  txn: 'Finds, explains and repairs transactions.',
  job: 'Follows and stops the work on many transactions.',
  target: 'Shows, pauses and limits the services that are called.',
  alert: 'Shows the alerts.',
  topic: 'Shows and changes topics and their subscribers.',
  webhook: 'Shows and changes web hooks and their dead letters.',
  member: 'Shows and changes the nodes of the cluster.',
  raft: 'Shows the replicated log, and chooses the leader.',
  upgrade: 'Shows and finalizes an upgrade.',
  archive: 'Shows the archive of finished transactions.',
  backup: 'Saves a backup, and shows the scheduled ones.',
  quarantine: 'Looks through a restored cluster, and releases it.',
  config: 'Shows and changes settings.',
  audit: 'Shows, exports and verifies the audit log.',
  token: 'Makes, rotates and revokes tokens.',
  login: 'Lists and ends the logins of browsers.',
  cert: 'Shows and reloads the certificates of the nodes.',
  log: 'Shows what the nodes log, and changes how much.',
  debug: 'Collects what is needed to find a fault.',
};

const completion = command({
  name: 'completion',
  summary: 'Prints a script by which your shell completes commands and options.',
  details:
    'Load it with "source <(assent completion bash)", likewise in zsh after compinit, or with "assent completion fish | source".',
  example: 'bash',
  args: { shell: choice('shell', 'Your shell.', ['bash', 'zsh', 'fish']) },
  prints: ['script'],
  async run({ shell }) {
    const { completionScript } = await import('../completion.ts');
    return { lines: completionScript(shell, COMMANDS).split('\n') };
  },
  show: ({ lines }) => lines,
});

export const COMMANDS: readonly Definition[] = [
  ...CHECK_COMMANDS,
  STUCK_COMMAND,
  TOP_COMMAND,
  EVENTS_COMMAND,
  ...TRANSACTION_COMMANDS,
  ...REPAIR_COMMANDS,
  DISCARD_COMMAND,
  ...JOB_COMMANDS,
  ...TARGET_COMMANDS,
  ...TOPIC_COMMANDS,
  ...WEBHOOK_COMMANDS,
  ...MEMBER_COMMANDS,
  ...RAFT_COMMANDS,
  ...SAFEKEEPING_COMMANDS,
  ...RESCUE_COMMANDS,
  ...CONFIG_COMMANDS,
  ...AUDIT_COMMANDS,
  ...ACCESS_COMMANDS,
  ...CERTIFICATE_COMMANDS,
  ...DEBUGGING_COMMANDS,
  completion,
];
