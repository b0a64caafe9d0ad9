// All commands, in the order of the help.

import { command } from '../definition.ts';
import { choice } from '../parameters.ts';
import type { Definition } from '../session.ts';
import { ACCESS_COMMANDS } from './access.ts';
import { ACKNOWLEDGE_COMMAND } from './acknowledge.ts';
import { AUDIT_COMMANDS } from './audit.ts';
import { CERTIFICATE_COMMANDS } from './certificates.ts';
import { CHECK_COMMANDS } from './check.ts';
import { CONCURRENCY_KEY_COMMANDS } from './concurrency-keys.ts';
import { CONFIG_COMMANDS } from './config.ts';
import { DEBUGGING_COMMANDS } from './debugging.ts';
import { DESTINATION_COMMANDS } from './destinations.ts';
import { DISCARD_COMMAND } from './discard.ts';
import { ERASE_COMMAND } from './erase.ts';
import { EVENTS_COMMAND } from './events.ts';
import { HOST_COMMAND, INIT_COMMAND, ISSUING_COMMANDS } from './init.ts';
import { JOB_COMMANDS } from './jobs.ts';
import { MEMBER_COMMANDS } from './members.ts';
import { MEMBERSHIP_COMMANDS } from './membership.ts';
import { MIGRATION_COMMANDS } from './migration.ts';
import { PAUSE_COMMANDS } from './pauses.ts';
import { QUEUE_COMMANDS } from './queues.ts';
import { RAFT_COMMANDS } from './raft.ts';
import { RECOVERY_COMMANDS } from './recovery.ts';
import { REPAIR_COMMANDS } from './repairs.ts';
import { SCHEDULE_COMMANDS } from './schedules.ts';
import { SIGNAL_COMMAND } from './signal.ts';
import { SIGNING_KEY_COMMANDS } from './signing-keys.ts';
import { STUCK_COMMAND } from './stuck.ts';
import { TARGET_COMMANDS } from './targets.ts';
import { TOP_COMMAND } from './top.ts';
import { TOPIC_COMMANDS } from './topics.ts';
import { TRANSACTION_COMMANDS } from './transactions.ts';
import { WEBHOOK_COMMANDS } from './webhooks.ts';

export const GROUPS: Readonly<Record<string, string>> = {
  txn: 'Find, explain and repair transactions.',
  job: 'Watch and stop bulk repairs.',
  schedule: 'Manage schedules, and backfill missed occurrences.',
  target: 'Inspect, pause and rate-limit the services that are called.',
  queue: 'Inspect the queues that workers poll.',
  'concurrency-key': 'Inspect and release concurrency keys.',
  alert: 'List alerts.',
  topic: 'Manage topics and subscribers.',
  webhook: 'Manage webhooks and dead letters.',
  host: 'Add machines to a cluster that "assent init" made.',
  member: 'Manage cluster membership.',
  raft: 'Inspect Raft and transfer leadership.',
  upgrade: 'Inspect and finalize an upgrade.',
  archive: 'Inspect the archive of finished transactions.',
  backup: 'Save a backup, and inspect scheduled backups.',
  quarantine: 'Reconcile and release a restored cluster.',
  import: "Import from dtm's store.",
  cutover: 'Move the clients of a running dtm to Assent.',
  config: 'View and change settings.',
  audit: 'List, export and verify the audit log.',
  token: 'Create, rotate and revoke tokens.',
  login: 'List and revoke browser logins.',
  cert: 'Inspect, reload, renew and issue TLS certificates.',
  'signing-key': 'Create and rotate the keys that sign calls.',
  log: 'Read logs and change log levels.',
  debug: 'Collect diagnostics.',
};

const completion = command({
  name: 'completion',
  summary: 'Print a shell completion script.',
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
  SIGNAL_COMMAND,
  ...REPAIR_COMMANDS,
  ...PAUSE_COMMANDS,
  ACKNOWLEDGE_COMMAND,
  DISCARD_COMMAND,
  ERASE_COMMAND,
  ...JOB_COMMANDS,
  ...SCHEDULE_COMMANDS,
  ...TARGET_COMMANDS,
  ...QUEUE_COMMANDS,
  ...CONCURRENCY_KEY_COMMANDS,
  ...TOPIC_COMMANDS,
  ...WEBHOOK_COMMANDS,
  INIT_COMMAND,
  HOST_COMMAND,
  ...MEMBER_COMMANDS,
  ...MEMBERSHIP_COMMANDS,
  ...RAFT_COMMANDS,
  ...DESTINATION_COMMANDS,
  ...RECOVERY_COMMANDS,
  ...MIGRATION_COMMANDS,
  ...CONFIG_COMMANDS,
  ...AUDIT_COMMANDS,
  ...ACCESS_COMMANDS,
  ...CERTIFICATE_COMMANDS,
  ...ISSUING_COMMANDS,
  ...SIGNING_KEY_COMMANDS,
  ...DEBUGGING_COMMANDS,
  completion,
];
