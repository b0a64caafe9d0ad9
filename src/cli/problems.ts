// Reads and shows the cluster's list of what needs an operator.

import type { OutputOf } from '../contract/command.ts';
import type { InputOf, ResponseOf } from '../contract/index.ts';
import type { Cluster } from './cluster.ts';
import { Failure } from './failure.ts';
import type { Lines, View } from './view.ts';

export type Finding = OutputOf<'check'>['checks'][number];

/** The first cluster version at which every node has the list. */
const PROBLEMS_VERSION = 17;

const NEXT_COMMANDS: Readonly<Record<Finding['name'], string>> = {
  endpoints: 'raft status',
  cluster: 'member list',
  transactions: 'stuck',
  workflows: 'stuck',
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

/** Undefined if the node is too old to have the list. */
export async function readProblems(
  cluster: Cluster,
  input: InputOf<'GET /v1/problems'>,
): Promise<ResponseOf<'GET /v1/problems'> | undefined> {
  const { clusterVersion = 0, clusterVersionMax } = await cluster.call('GET /v1/node', {});
  if (clusterVersionMax < PROBLEMS_VERSION) return undefined;
  try {
    return await cluster.call('GET /v1/problems', input);
  } catch (error) {
    // During an upgrade, a load balancer may choose an older node, whose 404 looks like no node's.
    if (
      error instanceof Failure &&
      error.exit === 'unreachable' &&
      clusterVersion < PROBLEMS_VERSION
    )
      return undefined;
    throw error;
  }
}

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

export function showFindings(findings: readonly Finding[], view: View): Lines {
  const notOk = findings.filter(({ state }) => state !== 'ok');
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
