// assent member apply, status, unmanage and wait: membership that the leader manages.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { Failure, usageFailure } from '../failure.ts';
import {
  boundedDuration,
  CHANGE_OPTIONS,
  choice,
  flag,
  integer,
  many,
  orElse,
  text,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { sentenceOf, stateText } from '../text.ts';
import type { Lines, View } from '../view.ts';
import { leaderText, loadText, toleranceText } from './members.ts';

type Membership = ResponseOf<'GET /v1/membership'>;

const POLL_MS = 500;
function membershipOf({ cluster }: Session): Promise<Membership> {
  return cluster.call('GET /v1/membership', {});
}

/** Polls until `missingOf` returns nothing. Elections and restarts do not end the wait. */
function waitFor<T>(
  session: Session,
  waitMs: number,
  read: () => Promise<T>,
  missingOf: (value: T) => readonly string[],
  timeoutFailure: (missing: string) => Failure,
): Promise<T> {
  const untilMs = performance.now() + waitMs;
  return session.withProgress(async (progress) => {
    for (let isFirst = true; ; isFirst = false) {
      let missing: string;
      try {
        const value = await read();
        missing = missingOf(value).join('; ');
        if (missing === '') return value;
      } catch (error) {
        if (!(error instanceof Failure) || !error.isTransient) throw error;
        // If even the first poll reaches no node, the endpoints are probably wrong.
        if (isFirst && error.exit === 'unreachable') throw error;
        missing = error.message;
      }
      if (performance.now() >= untilMs) throw timeoutFailure(missing);
      progress.update(missing);
      await session.cluster.pause(POLL_MS);
    }
  });
}

function showMembership(
  { managed, generation, addresses, pending }: Membership,
  view: View,
): Lines {
  if (!managed) return 'The members are not managed.';
  return [
    view.facts({ declared: addresses.join(', '), generation: String(generation) }),
    '',
    pending.length === 0
      ? 'Every declared address has a voter.'
      : view.table(pending, {
          address: ({ address }) => address,
          declared: ({ isDeclared }) => (isDeclared ? 'yes' : 'no'),
          pending: ({ reason }) => sentenceOf(reason),
        }),
  ];
}

/** Normalizes an address as the nodes do before they compare it. */
function keyOf(address: string): string {
  return address.toLowerCase().replace('.:', ':');
}

function without(addresses: readonly string[], others: readonly string[]): readonly string[] {
  return addresses.filter((address) => !others.map(keyOf).includes(keyOf(address)));
}

/**
 * Nodes validate the list too, but the preview of an invalid list would announce removals.
 *
 * @throws Failure
 */
function checkList(addresses: readonly string[]): void {
  for (const [at, address] of addresses.entries()) {
    const port = /^(?:\[[^\]]+\]|[\w.-]+):([1-9]\d*)$/.exec(address)?.[1];
    if (port === undefined || Number(port) > 65_535) {
      throw usageFailure(
        `<address> must be the host:port of a peer port, got ${JSON.stringify(address)}`,
        'Separate the addresses with spaces, and spell them as in "assent member list".',
      );
    }
    if (without([address], addresses.slice(0, at)).length === 0)
      throw usageFailure(`${address} is named twice`);
  }
  if (addresses.length < 3 || addresses.length > 9)
    throw usageFailure(`declare 3 to 9 addresses, not ${addresses.length}`);
}

async function previewOf(addresses: readonly string[], session: Session): Promise<string> {
  checkList(addresses);
  const { clusterId, members } = await session.cluster.call('GET /v1/members', {});
  const present = members.map(({ address = '' }) => address);
  const added = without(addresses, present);
  const removed = without(present, addresses);
  return [
    `The leader of cluster ${clusterId} will keep one voter at each of ${addresses.length} addresses, and replace nodes that lose their data.`,
    added.length > 0 && `It will add the empty nodes at ${added.join(', ')}.`,
    removed.length > 0 && `It will permanently remove the members at ${removed.join(', ')}.`,
  ]
    .filter(Boolean)
    .join(' ');
}

const apply = command({
  name: 'member apply',
  summary: 'Declare the members. The leader then adds, replaces and removes nodes to match.',
  details: 'Give all 3 to 9 addresses, spelled as in "assent member list".',
  example: '10.0.0.1:36791 10.0.0.2:36791 10.0.0.3:36791',
  args: { address: many(text('address', 'The host:port of a peer port.')) },
  options: {
    ifManaged: flag('Change nothing if the members are not managed already.'),
    until: orElse(
      'settled',
      choice(
        'state',
        'Wait until the list is stored, the other members are removed, or every address has a voter.',
        ['declared', 'removed', 'settled'],
      ),
    ),
    wait: orElse('5m', boundedDuration('How long to wait for that.')),
    ...CHANGE_OPTIONS,
  },
  prints: ['GET /v1/membership'],
  plan: async ({ address, ifManaged }, session) =>
    ifManaged && !(await membershipOf(session)).managed
      ? 'Nothing will change.'
      : previewOf(address, session),
  needsConfirmation: true,
  async run({ address: addresses, ifManaged, until, wait, reason }, session) {
    const before = ifManaged ? await membershipOf(session) : undefined;
    if (before?.managed === false) return before;
    const declared = await session.cluster.call(
      'POST /v1/membership',
      { addresses, generation: before?.generation, reason },
      { effect: 'idempotent' },
    );
    if (until === 'declared') return declared;
    const missingOf = ({ generation, pending }: Membership): readonly string[] => {
      if (generation !== declared.generation) {
        throw new Failure('notPossible', 'NOT_POSSIBLE', 'somebody has changed the list meanwhile');
      }
      return pending
        .filter(({ isDeclared }) => until === 'settled' || !isDeclared)
        .map(({ address, reason: why }) => `${address}: ${why}`);
    };
    const hint = 'The leader goes on. "assent member status" shows how far it has come.';
    const timeoutFailure = (missing: string): Failure =>
      new Failure('outcomeUnknown', 'CHANGE_UNFINISHED', `the time is up; ${missing}`, hint);
    const read = (): Promise<Membership> => session.cluster.call('GET /v1/membership', {});
    return waitFor(session, wait, read, missingOf, timeoutFailure);
  },
  show: showMembership,
});

const status = command({
  name: 'member status',
  summary: 'Show the declared members, what the leader still has to do, and its load.',
  prints: ['GET /v1/membership'],
  run: (_input, session) => membershipOf(session),
  show: (membership, view) => [
    showMembership(membership, view),
    membership.leaderLoad !== undefined && view.wrapped(loadText(membership.leaderLoad)),
  ],
});

const unmanage = command({
  name: 'member unmanage',
  summary: 'Stop managing the members. They stay as they are.',
  options: CHANGE_OPTIONS,
  prints: ['DELETE /v1/membership'],
  plan: () => 'The leader will no longer add, replace or remove nodes by itself.',
  needsConfirmation: true,
  run: ({ reason }, { cluster }) =>
    cluster.call('DELETE /v1/membership', { reason }, { effect: 'idempotent' }),
  show: showMembership,
});

const wait = command({
  name: 'member wait',
  summary: 'Wait until the cluster tolerates failures. Exits with code 5 if the time is up.',
  details:
    'Run it before you stop a node. If no endpoint responds at first, it exits with code 3 at once.',
  options: {
    tolerance: orElse('1', integer('How many voters must be able to fail.', 0, 4)),
    healthy: flag('Also wait until every member responds and has caught up.'),
    wait: orElse('5m', boundedDuration('How long to wait.')),
  },
  prints: ['GET /v1/members'],
  run: ({ tolerance: needed, healthy, wait: waitMs }, session) =>
    waitFor(
      session,
      waitMs,
      () => session.cluster.call('GET /v1/members', {}),
      ({ members, tolerance, leaderId }) => {
        const unhealthy = members
          .filter(({ state }) => state !== 'well')
          .map(({ id, state, empty }) => `node ${id} is ${empty ? 'empty' : stateText(state)}`);
        if (leaderId === undefined) return ['there is no leader', ...unhealthy];
        if (tolerance >= needed) return healthy ? unhealthy : [];
        return [`the failure tolerance is ${tolerance}, not ${needed}`, ...unhealthy];
      },
      (missing) => new Failure('unhealthy', 'UNHEALTHY', `the time is up; ${missing}`),
    ),
  show: ({ leaderId, tolerance }) => `${leaderText(leaderId)} ${toleranceText(tolerance)}`,
});

export const MEMBERSHIP_COMMANDS = [apply, status, unmanage, wait];
