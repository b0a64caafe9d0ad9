// assent member: cluster membership.

import type { ResponseOf } from '../../contract/index.ts';
import type { CallOptions } from '../cluster.ts';
import { command } from '../definition.ts';
import { Failure } from '../failure.ts';
import {
  boundedDuration,
  CHANGE_OPTIONS,
  flag,
  integer,
  optional,
  orElse,
  text,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { numberText, pluralize, stateText } from '../text.ts';
import type { Lines, View } from '../view.ts';

type Members = ResponseOf<'GET /v1/members'>;
type ChangeResponse = ResponseOf<'POST /v1/members'>;

const ID = integer('Node id.');
const ADDRESS = text('address', 'The host:port at which other nodes reach its peer port.');
const acceptNoTolerance = flag('Allow a change that leaves no failure tolerance.');
const PROGRESS_EVERY_MS = 1_000;

export function changeOptions(wait: string) {
  return {
    wait: orElse(wait, boundedDuration('How long to wait for the change.')),
    ...CHANGE_OPTIONS,
  };
}

/** `tolerance`: how many more voters can fail before the quorum is lost. */
export function toleranceText(tolerance: number): string {
  if (tolerance < 0) return 'The cluster has no quorum.';
  return tolerance === 0
    ? 'The cluster tolerates no voter failure.'
    : `The cluster tolerates ${pluralize(tolerance, 'voter failure')}.`;
}

export function leaderText(leaderId: number | null | undefined): string {
  return typeof leaderId === 'number' ? `Node ${leaderId} is the leader.` : 'There is no leader.';
}

export function loadText({
  utilization,
  queueDelayMs,
  isShedding,
}: NonNullable<Members['leaderLoad']>): string {
  const verdict = isShedding ? 'It is overloaded, and refuses some.' : 'It sheds none.';
  return `The leader is ${Math.round(100 * utilization)}% busy. New transactions queue for ${numberText(queueDelayMs)} ms. ${verdict}`;
}

function preferenceText({ zone, reason }: NonNullable<Members['leaderPreference']>): string {
  return reason === undefined
    ? `The leader is in the preferred zone, ${zone}.`
    : `The zone ${zone} is preferred for the leader, but ${reason}.`;
}

/**
 * Builds the confirmation prompt. It only describes the change, because only the leader can tell
 * whether it is safe.
 */
export async function confirmationText(
  sentence: string,
  { cluster }: Session,
  id?: number,
): Promise<string> {
  const { clusterId, members, leaderId, tolerance } = await cluster.call('GET /v1/members', {});
  const member = members.find((one) => one.id === id);
  const about =
    member === undefined
      ? 'not a member'
      : `a ${member.role} at ${member.address ?? 'an unknown address'}, and is ${stateText(member.state)}`;
  return [
    `The cluster ${clusterId} has ${pluralize(members.length, 'member')}.`,
    leaderText(leaderId),
    toleranceText(tolerance),
    ...(id === undefined ? [] : [`Node ${id} is ${about}.`]),
    ...(id !== undefined && member === undefined ? [] : [sentence]),
  ].join(' ');
}

/** Describes the learners, and the members that are not `well` (healthy). */
function progressText({ members }: Members): string {
  const newest = Math.max(...members.map(({ appliedIndex = 0 }) => appliedIndex));
  const states = members
    .filter(({ role, state }) => role === 'learner' || state !== 'well')
    .map(
      ({ id, role, state, appliedIndex }) =>
        `${role} ${id} is ${stateText(state)}${appliedIndex ? `, at entry ${numberText(appliedIndex)} of ${numberText(newest)}` : ''}`,
    );
  return states.join('; ') || 'waiting for the cluster';
}

/** Waits for a membership change, which is idempotent, and shows the members' progress. */
export function awaitChange(
  { wait, reason }: Values<ReturnType<typeof changeOptions>>,
  session: Session,
  send: (
    fields: { timeoutMs: number; reason: string | undefined },
    callOptions: CallOptions,
  ) => Promise<ChangeResponse>,
): Promise<ChangeResponse> {
  return session.withProgress(async (progress) => {
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, session.terminal.signal]);
    const watched = session.cluster.withSignal(signal);
    const watch = async (): Promise<void> => {
      while (await watched.pause(PROGRESS_EVERY_MS)) {
        try {
          progress.update(progressText(await watched.call('GET /v1/members', {})));
        } catch (error) {
          if (!(error instanceof Failure)) throw error;
        }
      }
    };
    const sent = send({ timeoutMs: wait, reason }, { effect: 'idempotent', extraTimeoutMs: wait });
    const [changed] = await Promise.all([sent.finally(() => ended.abort()), watch()]);
    return changed;
  });
}

function showChanged({ id, voters, learners, tolerance }: ChangeResponse, view: View): Lines {
  const other = learners.some((one) => one === id) ? 'a learner' : 'removed';
  return [
    id !== undefined && `Node ${id} is ${voters.includes(id) ? 'a voter' : other}.`,
    view.facts({
      voters: voters.join(', '),
      learners: learners.join(', ') || 'none',
      tolerance: tolerance && `${tolerance.before} before, ${tolerance.after} now`,
    }),
  ];
}

const CONFIRMED_CHANGE = { needsConfirmation: true, show: showChanged };

export const MEMBER_COMMANDS = [
  command({
    name: 'member list',
    summary: 'List members and their health. Works without a leader.',
    prints: ['GET /v1/members'],
    run: (_input, { cluster }) => cluster.call('GET /v1/members', {}),
    show: ({ members, leaderId, tolerance, leaderPreference }, view) => [
      view.table(members, {
        node: ({ id }) => String(id),
        address: ({ address }) => address,
        ...(members.some(({ zone }) => zone !== undefined) && { zone: ({ zone }) => zone }),
        role: ({ role }) => role,
        state: ({ state, empty }) => view.state(empty ? 'empty' : state),
        applied: ({ appliedIndex }) => appliedIndex,
      }),
      '',
      `${leaderText(leaderId)} ${toleranceText(tolerance)}`,
      leaderPreference !== undefined && view.wrapped(preferenceText(leaderPreference)),
    ],
  }),
  command({
    name: 'member add',
    summary: 'Add an empty node that was started with cluster.join.',
    example: '10.0.0.4:36791',
    args: { address: ADDRESS },
    options: { learner: flag('Add it as a non-voting learner.'), ...changeOptions('5m') },
    prints: ['POST /v1/members'],
    plan: ({ address, learner }, session) =>
      confirmationText(
        `The node at ${address} will receive a snapshot, ${learner ? 'but no' : 'and then a'} vote.`,
        session,
      ),
    run: ({ address, learner, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call('POST /v1/members', { address, learner, ...fields }, callOptions),
      ),
    ...CONFIRMED_CHANGE,
  }),
  command({
    name: 'member remove',
    summary: 'Remove a member. Its process exits, unless it has cluster.manage.',
    example: '4',
    args: { id: ID },
    options: { acceptNoTolerance, ...changeOptions('30s') },
    prints: ['DELETE /v1/members/{id}'],
    plan: ({ id }, session) =>
      confirmationText('It will be removed, and can never rejoin with its data.', session, id),
    run: ({ id, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call(
          'DELETE /v1/members/{id}',
          { id, acceptNoTolerance: options.acceptNoTolerance, ...fields },
          callOptions,
        ),
      ),
    ...CONFIRMED_CHANGE,
  }),
  command({
    name: 'member replace',
    summary: 'Replace a member, dead or alive, with an empty node.',
    details: 'The address defaults to that of the old member.',
    example: '3 10.0.0.6:36791',
    args: { id: ID, address: optional(ADDRESS) },
    options: changeOptions('5m'),
    prints: ['POST /v1/members/{id}/replace'],
    plan: ({ id, address = 'its address' }, session) =>
      confirmationText(
        `It will be removed permanently once the empty node at ${address} has caught up.`,
        session,
        id,
      ),
    run: ({ id, address, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call(
          'POST /v1/members/{id}/replace',
          { id, address, ...fields },
          callOptions,
        ),
      ),
    ...CONFIRMED_CHANGE,
  }),
  command({
    name: 'member promote',
    summary: 'Promote a learner to voter once it has caught up.',
    example: '4',
    args: { id: ID },
    options: changeOptions('5m'),
    prints: ['POST /v1/members/{id}/promote'],
    plan: ({ id }, session) => confirmationText('It will become a voter.', session, id),
    run: ({ id, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call('POST /v1/members/{id}/promote', { id, ...fields }, callOptions),
      ),
    ...CONFIRMED_CHANGE,
  }),
  command({
    name: 'member demote',
    summary: 'Demote a voter to learner.',
    example: '4',
    args: { id: ID },
    options: { acceptNoTolerance, ...changeOptions('30s') },
    prints: ['POST /v1/members/{id}/demote'],
    plan: ({ id }, session) => confirmationText('It will become a learner.', session, id),
    run: ({ id, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call(
          'POST /v1/members/{id}/demote',
          { id, acceptNoTolerance: options.acceptNoTolerance, ...fields },
          callOptions,
        ),
      ),
    ...CONFIRMED_CHANGE,
  }),
  command({
    name: 'member move',
    summary: 'Change the peer address of a member.',
    example: '3 10.0.0.7:36791',
    args: { id: ID, address: ADDRESS },
    options: {
      acceptUnreachable: flag('Proceed although the node is still running elsewhere.'),
      ...changeOptions('30s'),
    },
    prints: ['POST /v1/members/{id}/address'],
    plan: ({ id, address }, session) =>
      confirmationText(`The other nodes will connect to it at ${address}.`, session, id),
    run: ({ id, address, acceptUnreachable, ...options }, session) =>
      awaitChange(options, session, (fields, callOptions) =>
        session.cluster.call(
          'POST /v1/members/{id}/address',
          { id, address, acceptUnreachable, ...fields },
          callOptions,
        ),
      ),
    needsConfirmation: true,
    show: (_changed, _view, { id }) => `Node ${id} has its new address.`,
  }),
];
