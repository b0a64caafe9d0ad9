// Reads and shows the cluster's list of what needs an operator.

import type { OutputOf } from '../contract/command.ts';
import type { Lines, View } from './view.ts';

export type Finding = OutputOf<'check'>['checks'][number];

const NEXT_COMMANDS: Readonly<Record<Finding['name'], string>> = {
  endpoints: 'raft status',
  cluster: 'member list',
  transactions: 'stuck',
  workflows: 'stuck',
  payments: 'stuck',
  pauses: 'txn pauses',
  targets: 'target list',
  queues: 'queue list',
  keys: 'concurrency-key list',
  schedules: 'schedule list',
  archive: 'archive status',
  backup: 'backup status',
  webhooks: 'webhook list',
  alerts: 'alert list',
  certificates: 'cert show',
  peers: 'config list',
};

export function finding(
  name: Finding['name'],
  okMessage: string,
  problems: readonly string[],
  warnings: readonly string[] = [],
): Finding {
  if (problems.length > 0) return { name, state: 'problem', message: problems.join(' ') };
  return warnings.length > 0
    ? { name, state: 'warning', message: warnings.join(' ') }
    : { name, state: 'ok', message: okMessage };
}

export function showFindings(findings: readonly Finding[], view: View, command = ''): Lines {
  const notOk = findings.filter(
    ({ name, state }) => state !== 'ok' && NEXT_COMMANDS[name] !== command,
  );
  return [
    findings.map(({ name, state, message }) =>
      view.wrapped(
        message,
        `${view.state(state)}${' '.repeat(9 - state.length)}${name.padEnd(14)}`,
      ),
    ),
    view.next(
      Object.fromEntries(notOk.map(({ name }) => [`See the ${name}`, NEXT_COMMANDS[name]])),
    ),
  ];
}
