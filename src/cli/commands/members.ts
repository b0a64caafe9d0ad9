// assent member: the nodes of the cluster. Nodes of 0.5 answer these commands too, unless they are given a reason.

import type { AnswerOf } from '../../contract/index.ts';
import type { Manner } from '../cluster.ts';
import { command } from '../definition.ts';
import { Failure } from '../failure.ts';
import {
  CHANGE_OPTIONS,
  flag,
  integer,
  optional,
  orElse,
  period,
  text,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { counted, numberText } from '../text.ts';
import type { Lines, View } from '../view.ts';

type Members = AnswerOf<'GET /v1/members'>;
type Changed = AnswerOf<'POST /v1/members'>;

const ID = integer('The id of the node.');
const ADDRESS = text('address', 'The host:port at which the others reach its peer port.');
const acceptNoTolerance = flag('Agrees that no voter may fail afterwards.');
const PROGRESS_EVERY_MS = 1_000;

export function changeOptions(wait: string) {
  return { wait: orElse(wait, period('How long the change may take.')), ...CHANGE_OPTIONS };
}

export function toleranceText(tolerance: number): string {
  if (tolerance < 0) return 'The voters that work are no majority.';
  return tolerance === 0 ? 'No voter may fail.' : `${counted(tolerance, 'voter')} may fail.`;
}

export function leaderText(leaderId: number | null | undefined): string {
  return typeof leaderId === 'number' ? `Node ${leaderId} leads.` : 'No node leads.';
}

/** Whether the change is safe is for the leader to say. */
export async function planOf(sentence: string, { cluster }: Session, id?: number): Promise<string> {
  const { clusterId, members, leaderId, tolerance } = await cluster.call('GET /v1/members', {});
  const member = members.find((one) => one.id === id);
  const about =
    member === undefined
      ? 'not a member'
      : `a ${member.role} at ${member.address ?? 'an unknown address'}, and is ${member.state}`;
  return [
    `The cluster ${clusterId} has ${counted(members.length, 'member')}.`,
    leaderText(leaderId),
    toleranceText(tolerance),
    ...(id === undefined ? [] : [`Node ${id} is ${about}.`]),
    sentence,
  ].join(' ');
}

function newsOf({ members }: Members): string {
  const newest = Math.max(...members.map(({ appliedIndex = 0 }) => appliedIndex));
  const news = members
    .filter(({ role, state }) => role === 'learner' || state !== 'well')
    .map(
      ({ id, role, state, appliedIndex }) =>
        `${role} ${id} is ${state}${appliedIndex ? `, at entry ${numberText(appliedIndex)} of ${numberText(newest)}` : ''}`,
    );
  return news.join('; ') || 'waiting for the cluster';
}

/** Waits for a change, and shows meanwhile how the members are. Such a change is not made twice if it is asked for twice. */
export function changing(
  { wait, reason }: Values<ReturnType<typeof changeOptions>>,
  session: Session,
  send: (
    fields: { timeoutMs: number; reason: string | undefined },
    manner: Manner,
  ) => Promise<Changed>,
): Promise<Changed> {
  return session.withProgress(async (progress) => {
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, session.terminal.signal]);
    const watched = session.cluster.until(signal);
    const watch = async (): Promise<void> => {
      while (await watched.pause(PROGRESS_EVERY_MS)) {
        try {
          progress.update(newsOf(await watched.call('GET /v1/members', {})));
        } catch (error) {
          if (!(error instanceof Failure)) throw error;
        }
      }
    };
    const sent = send({ timeoutMs: wait, reason }, { effect: 'repeatable', workMs: wait });
    const [changed] = await Promise.all([sent.finally(() => ended.abort()), watch()]);
    return changed;
  });
}

function showChanged({ id, voters, learners, tolerance }: Changed, view: View): Lines {
  const other = learners.some((one) => one === id) ? 'a learner' : 'removed';
  return [
    id !== undefined && `Node ${id} is ${voters.includes(id) ? 'a voter' : other}.`,
    view.facts({
      voters: voters.join(', '),
      learners: learners.join(', ') || 'none',
      'may fail': tolerance && `${tolerance.before} before, ${tolerance.after} now`,
    }),
  ];
}

const ASKING = { asks: true, show: showChanged };

export const MEMBER_COMMANDS = [
  command({
    name: 'member list',
    summary: 'Lists the nodes, and says how they are. It needs no leader.',
    prints: ['GET /v1/members'],
    run: (_input, { cluster }) => cluster.call('GET /v1/members', {}),
    show: ({ members, leaderId, tolerance }, view) => [
      view.table(members, {
        node: ({ id }) => String(id),
        address: ({ address }) => address,
        role: ({ role }) => role,
        state: ({ state }) => view.state(state),
        applied: ({ appliedIndex }) => appliedIndex,
      }),
      '',
      `${leaderText(leaderId)} ${toleranceText(tolerance)}`,
    ],
  }),
  command({
    name: 'member add',
    summary: 'Adds an empty node that was started with cluster.join.',
    example: '10.0.0.4:36791',
    args: { address: ADDRESS },
    options: { learner: flag('Gives it no vote.'), ...changeOptions('5m') },
    prints: ['POST /v1/members'],
    plan: ({ address, learner }, session) =>
      planOf(
        `The node at ${address} will get a copy of all data, ${learner ? 'but no' : 'and then a'} vote.`,
        session,
      ),
    run: ({ address, learner, ...how }, session) =>
      changing(how, session, (fields, manner) =>
        session.cluster.call('POST /v1/members', { address, learner, ...fields }, manner),
      ),
    ...ASKING,
  }),
  command({
    name: 'member remove',
    summary: 'Removes a node, which then stops.',
    example: '4',
    args: { id: ID },
    options: { acceptNoTolerance, ...changeOptions('30s') },
    prints: ['DELETE /v1/members/{id}'],
    plan: ({ id }, session) =>
      planOf('It will be removed, and can never come back with its data.', session, id),
    run: ({ id, ...how }, session) =>
      changing(how, session, (fields, manner) =>
        session.cluster.call(
          'DELETE /v1/members/{id}',
          { id, acceptNoTolerance: how.acceptNoTolerance, ...fields },
          manner,
        ),
      ),
    ...ASKING,
  }),
  command({
    name: 'member replace',
    summary: 'Puts an empty node in the place of a member, which may be dead.',
    details: 'Without an address, the new node is looked for where the old one was.',
    example: '3 10.0.0.6:36791',
    args: { id: ID, address: optional(ADDRESS) },
    options: changeOptions('5m'),
    prints: ['POST /v1/members/{id}/replace'],
    plan: ({ id, address = 'its address' }, session) =>
      planOf(
        `It will be removed for good when the empty node at ${address} can take its place.`,
        session,
        id,
      ),
    run: ({ id, address, ...how }, session) =>
      changing(how, session, (fields, manner) =>
        session.cluster.call('POST /v1/members/{id}/replace', { id, address, ...fields }, manner),
      ),
    ...ASKING,
  }),
  command({
    name: 'member promote',
    summary: 'Gives a learner a vote when it has caught up.',
    example: '4',
    args: { id: ID },
    options: changeOptions('5m'),
    prints: ['POST /v1/members/{id}/promote'],
    plan: ({ id }, session) => planOf('It will get a vote.', session, id),
    run: ({ id, ...how }, session) =>
      changing(how, session, (fields, manner) =>
        session.cluster.call('POST /v1/members/{id}/promote', { id, ...fields }, manner),
      ),
    ...ASKING,
  }),
  command({
    name: 'member demote',
    summary: 'Makes a voter a learner.',
    example: '4',
    args: { id: ID },
    options: { acceptNoTolerance, ...changeOptions('30s') },
    prints: ['POST /v1/members/{id}/demote'],
    plan: ({ id }, session) => planOf('It will lose its vote.', session, id),
    run: ({ id, ...how }, session) =>
      changing(how, session, (fields, manner) =>
        session.cluster.call(
          'POST /v1/members/{id}/demote',
          { id, acceptNoTolerance: how.acceptNoTolerance, ...fields },
          manner,
        ),
      ),
    ...ASKING,
  }),
  command({
    name: 'member move',
    summary: 'Records the address that a member has from now on.',
    example: '3 10.0.0.7:36791',
    args: { id: ID, address: ADDRESS },
    options: {
      acceptUnreachable: flag('Agrees that it runs elsewhere at the moment.'),
      ...changeOptions('30s'),
    },
    prints: ['POST /v1/members/{id}/address'],
    plan: ({ id, address }, session) =>
      planOf(`The others will look for it at ${address}.`, session, id),
    run: ({ id, address, acceptUnreachable, ...how }, session) =>
      changing(how, session, (fields, manner) =>
        session.cluster.call(
          'POST /v1/members/{id}/address',
          { id, address, acceptUnreachable, ...fields },
          manner,
        ),
      ),
    asks: true,
    show: (_changed, _view, { id }) => `Node ${id} has its new address.`,
  }),
];
