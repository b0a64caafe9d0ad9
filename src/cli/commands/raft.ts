// assent raft and assent upgrade: the replicated log, its leader, and the cluster version
// (docs/reference/glossary.md).

import { reportsOf } from '../cluster.ts';
import { command } from '../definition.ts';
import { Failure } from '../failure.ts';
import { flag, integer, optional } from '../parameters.ts';
import type { Session } from '../session.ts';
import { awaitChange, changeOptions, confirmationText, leaderText } from './members.ts';

/**
 * Checks the members first, because a node of the previous release takes its own cluster version
 * for the goal, and reports success without a change. @throws Failure
 */
async function finalizePlan(session: Session): Promise<string> {
  const { members, clusterVersion } = await session.cluster.call('GET /v1/members', {});
  const reachable = members.filter(({ clusterVersionMax }) => clusterVersionMax !== undefined);
  const notUpgraded = reachable
    .filter(({ clusterVersionMax = 0 }) => clusterVersionMax <= clusterVersion)
    .map(({ id }) => id);
  if (notUpgraded.length > 0 && notUpgraded.length < reachable.length) {
    const message = `the cluster version stays ${clusterVersion}, because these nodes are not upgraded yet: ${notUpgraded.join(', ')}`;
    throw new Failure('notPossible', 'NOT_POSSIBLE', message, 'Upgrade every node first.');
  }
  return await confirmationText(
    notUpgraded.length === 0
      ? 'The cluster version will be raised. Nodes cannot be downgraded afterwards.'
      : `No reachable node supports a higher cluster version than ${clusterVersion}.`,
    session,
  );
}

export const RAFT_COMMANDS = [
  command({
    name: 'raft status',
    summary: 'Show the Raft status of each endpoint. Works without a leader.',
    prints: ['nodes'],
    run: async (_input, { cluster }) =>
      reportsOf(await cluster.each((node) => node.call('GET /v1/node', {}))),
    show: ({ nodes }, view) => [
      view.table(nodes, {
        endpoint: ({ endpoint }) => endpoint,
        node: ({ answer }) => answer?.nodeId,
        role: ({ answer }) => view.state(answer?.role ?? answer?.phase ?? 'unread'),
        term: ({ answer }) => answer?.term,
        leader: ({ answer }) => answer?.leaderId,
        last: ({ answer }) => answer?.lastIndex,
        committed: ({ answer }) => answer?.commitIndex,
        applied: ({ answer }) => answer?.appliedIndex,
        release: ({ answer }) => answer?.version,
      }),
      view.section(nodes.flatMap(({ problem, answer }) => problem ?? answer?.reason ?? [])),
    ],
    exit: ({ nodes }) => (nodes.some(({ problem }) => problem !== null) ? 'partly' : 'ok'),
  }),
  command({
    name: 'raft transfer-leader',
    summary: 'Transfer leadership to another voter.',
    example: '--to 2',
    options: {
      to: optional(integer('The new leader. Defaults to any other voter.')),
      ...changeOptions('30s'),
    },
    prints: ['POST /v1/raft/transfer-leader'],
    plan: ({ to }, session) =>
      confirmationText(
        `${to === undefined ? 'Another voter' : 'It'} will become the leader.`,
        session,
        to,
      ),
    run: ({ to, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call(
          'POST /v1/raft/transfer-leader',
          { to, ...fields },
          to === undefined ? { ...callOptions, effect: 'once' } : callOptions,
        ),
      ),
    show: ({ leaderId }) => leaderText(leaderId),
  }),
  command({
    name: 'upgrade status',
    summary: 'Show the cluster version, and whether all nodes support a higher one.',
    prints: ['GET /v1/members'],
    run: (_input, { cluster }) => cluster.call('GET /v1/members', {}),
    show({ members, clusterVersion }, view) {
      const notUpgraded = members
        .filter(({ clusterVersionMax = 0 }) => clusterVersionMax <= clusterVersion)
        .map(({ id }) => id);
      const waiting =
        notUpgraded.length === members.length
          ? 'No reachable node supports a higher one.'
          : `Not upgraded yet, or unreachable: node ${notUpgraded.join(', ')}.`;
      return [
        view.table(members, {
          node: ({ id }) => String(id),
          state: ({ state }) => view.state(state),
          'max version': ({ clusterVersionMax }) => clusterVersionMax,
        }),
        '',
        `The cluster version is ${clusterVersion}. ${notUpgraded.length === 0 ? 'All nodes are ready for a higher one.' : waiting}`,
        view.next({ Finalize: notUpgraded.length === 0 && 'upgrade finalize' }),
      ];
    },
  }),
  command({
    name: 'upgrade finalize',
    summary: 'Raise the cluster version. Nodes cannot be downgraded afterwards.',
    options: {
      acceptUnreachable: flag('Proceed although a minority is down.'),
      ...changeOptions('30s'),
    },
    prints: ['POST /v1/upgrade/finalize'],
    needsConfirmation: true,
    plan: (_input, session) => finalizePlan(session),
    run: ({ acceptUnreachable, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call(
          'POST /v1/upgrade/finalize',
          { acceptUnreachable, ...fields },
          callOptions,
        ),
      ),
    show: ({ clusterVersion }) => `The cluster version is ${clusterVersion}.`,
  }),
];
