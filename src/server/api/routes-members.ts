// The routes of /v1 for the members, the leader and the cluster version (docs/api.md).
//
// Owns: reading a request as a wish, and the answer. Does not own: fulfilling it (engine/members).

import { type Members, noSuchMember, type Wish, type WishOutcome } from '../../engine/index.ts';
import {
  CLUSTER_VERSION_MAX,
  clusterVersionOf,
  type Logger,
  membersOf,
  type NodeId,
} from '../../raft/index.ts';
import { addressText, type HostPort, parseAddress } from '../addresses.ts';
import type { Probe } from '../peer/index.ts';
import { InvalidRequestError, parseJson, wrongType } from '../requests/index.ts';
import { type Answer, errorAnswer, overloadedAnswer, valueAnswer } from './answer.ts';
import type { ApiRequest, Method, Route } from './route.ts';

/** What these routes need of an open replica. */
export interface Cluster {
  readonly clusterId: string;
  readonly members: Pick<Members, 'describe' | 'configuration' | 'change'>;
  readonly probe: (address: HostPort, soughtId?: NodeId) => Promise<Probe>;
  readonly leaderId: () => NodeId | undefined;
}

export interface MemberRoutesOptions {
  readonly cluster: () => Cluster | undefined;
  readonly logger: Logger;
  readonly operationTimeoutMs: number;
}

/** Each of them asks other nodes again and again. */
const REQUESTS_MAX = 16;
const BODY_LENGTH_MAX = 4_096;
const TIMEOUT_MS = 30_000;
/** A new node may need a copy of the whole state. */
const CATCH_UP_TIMEOUT_MS = 300_000;
const TIMEOUT_MS_MAX = 86_400_000;

interface Change {
  readonly method: Method;
  readonly path: string;
  readonly fields: readonly string[];
  readonly timeoutMs?: number;
  readonly wish: (
    given: Given,
    cluster: Cluster,
    timeoutMs: number,
  ) => Promise<Wish | Answer> | Wish;
}

const CHANGES: readonly Change[] = [
  {
    method: 'POST',
    path: '/v1/members',
    fields: ['address', 'learner'],
    timeoutMs: CATCH_UP_TIMEOUT_MS,
    wish: (given, cluster, timeoutMs) =>
      admission(cluster, given.address(), { asLearner: given.flag('learner') }, timeoutMs),
  },
  {
    method: 'POST',
    path: '/v1/members/:segment/replace',
    fields: ['address'],
    timeoutMs: CATCH_UP_TIMEOUT_MS,
    wish: replacement,
  },
  {
    method: 'POST',
    path: '/v1/members/:segment/promote',
    fields: [],
    timeoutMs: CATCH_UP_TIMEOUT_MS,
    wish: (given) => ({ kind: 'promote', id: given.id() }),
  },
  {
    method: 'POST',
    path: '/v1/members/:segment/demote',
    fields: ['acceptNoTolerance'],
    wish: (given) => lossOfVote('demote', given),
  },
  {
    method: 'DELETE',
    path: '/v1/members/:segment',
    fields: ['acceptNoTolerance'],
    wish: (given) => lossOfVote('remove', given),
  },
  {
    method: 'POST',
    path: '/v1/members/:segment/address',
    fields: ['address', 'acceptUnreachable'],
    wish: move,
  },
  { method: 'POST', path: '/v1/raft/transfer-leader', fields: ['to'], wish: transfer },
  {
    method: 'POST',
    path: '/v1/upgrade/finalize',
    fields: ['acceptUnreachable'],
    wish: (given) => ({
      kind: 'finalize',
      clusterVersion: CLUSTER_VERSION_MAX,
      acceptsUnreachable: given.flag('acceptUnreachable'),
    }),
  },
];

const NO_LEADER = errorAnswer('NO_LEADER', 'no majority of the voters follows a leader');

type Serve = (request: ApiRequest, cluster: Cluster) => Promise<Answer>;

export function memberRoutes(options: MemberRoutesOptions): readonly Route[] {
  const route = (method: Method, path: string, serve: Serve): Route => {
    let count = 0;
    const handle = async (request: ApiRequest): Promise<Answer> => {
      const cluster = options.cluster();
      if (cluster === undefined) return errorAnswer('STARTING', 'the node is starting');
      if (count >= REQUESTS_MAX) return overloadedAnswer('too many such requests are open');
      count += 1;
      try {
        return await serve(request, cluster);
      } catch (error) {
        if (error instanceof InvalidRequestError) return errorAnswer('BAD_REQUEST', error.message);
        throw error;
      } finally {
        count -= 1;
      }
    };
    const isLocalOnly = method !== 'GET';
    return {
      method,
      path,
      api: 'members',
      lane: 'progress',
      standalone: false,
      isLocalOnly,
      handle,
    };
  };
  return [
    route('GET', '/v1/members', async (_request, { clusterId, members }) =>
      valueAnswer({ clusterId, ...(await members.describe()) }),
    ),
    ...CHANGES.map((change) => route(change.method, change.path, serving(change, options))),
  ];
}

function serving(change: Change, { logger, operationTimeoutMs }: MemberRoutesOptions): Serve {
  return async (request, cluster) => {
    const given = new Given(request, [...change.fields, 'timeoutMs']);
    const timeoutMs = given.count('timeoutMs', TIMEOUT_MS_MAX) ?? change.timeoutMs ?? TIMEOUT_MS;
    const wish = await change.wish(given, cluster, operationTimeoutMs);
    if ('status' in wish) return wish;
    logger.info({ wish }, 'an operator asks for a change of the cluster');
    const outcome = await cluster.members.change(wish, timeoutMs);
    logger.info({ wish, outcome }, 'the request for a change of the cluster has ended');
    return answerOf(outcome);
  };
}

function answerOf(outcome: WishOutcome): Answer {
  const { tolerance } = outcome;
  switch (outcome.kind) {
    case 'done': {
      const { id, voters, learners, leaderId, clusterVersion } = outcome;
      return valueAnswer({ id, voters, learners, tolerance, leaderId, clusterVersion });
    }
    case 'refused':
      return errorAnswer(outcome.code, outcome.message, { details: { tolerance } });
    case 'unfinished': {
      const message = `the time is up, and ${outcome.message}; GET /v1/members shows how far it came, and the same request goes on from there`;
      return errorAnswer('CHANGE_UNFINISHED', message, { details: { id: outcome.id } });
    }
  }
}

function lossOfVote(kind: 'demote' | 'remove', given: Given): Wish {
  return { kind, id: given.id(), acceptsNoTolerance: given.flag('acceptNoTolerance') };
}

/** A wrong address for a member that is connected would be noticed only when its connections break. */
async function move(given: Given, cluster: Cluster): Promise<Wish | Answer> {
  const at = given.address();
  const wish = { kind: 'move', id: given.id(), address: addressText(at) } as const;
  if (given.flag('acceptUnreachable')) return wish;
  const found = await cluster.probe(at, wish.id);
  if (found.kind === 'formatted' && found.isSought === true) return wish;
  const { members } = await cluster.members.describe();
  if (!members.some(({ id, state }) => id === wish.id && state !== 'unreachable')) return wish;
  const message = `node ${wish.id} runs, but does not answer at ${wish.address}; stop it first, or say acceptUnreachable if it is about to move there`;
  return errorAnswer('CHANGE_REFUSED', message);
}

async function transfer(given: Given, cluster: Cluster, timeoutMs: number): Promise<Wish | Answer> {
  const to = given.count('to');
  if (to !== undefined) return { kind: 'lead', id: to };
  await cluster.members.configuration(timeoutMs);
  const id = cluster.leaderId();
  return id === undefined ? NO_LEADER : { kind: 'resign', id };
}

async function replacement(
  given: Given,
  cluster: Cluster,
  timeoutMs: number,
): Promise<Wish | Answer> {
  const replaces = given.id();
  const named = given.has('address') ? given.address() : undefined;
  const configuration = await cluster.members.configuration(timeoutMs);
  if (configuration === undefined) return NO_LEADER;
  const place = { asLearner: configuration.learners.includes(replaces), replaces };
  if (named !== undefined) return admission(cluster, named, place, timeoutMs);
  const old = membersOf(configuration).find(({ nodeId }) => nodeId === place.replaces);
  if (old === undefined) return answerOf(noSuchMember(configuration, place.replaces));
  const address = parseAddress(old.address ?? '');
  if (address !== undefined) return admission(cluster, address, place, timeoutMs);
  const message = `the cluster has not recorded the address of node ${old.nodeId}; it does so when its upgrade is finalized (POST /v1/upgrade/finalize)`;
  return errorAnswer('CHANGE_REFUSED', message);
}

/** Finds out who is at the address: a node that waits, or the one that an earlier attempt has added. */
async function admission(
  cluster: Cluster,
  at: HostPort,
  place: { readonly asLearner: boolean; readonly replaces?: NodeId },
  timeoutMs: number,
): Promise<Wish | Answer> {
  const address = addressText(at);
  const found = await cluster.probe(at);
  const configuration = await cluster.members.configuration(timeoutMs);
  if (configuration === undefined) return NO_LEADER;
  if (found.kind === 'waiting') {
    const { birthId, clusterVersionMax } = found.newcomer;
    const version = clusterVersionOf(configuration);
    if (clusterVersionMax >= version) return { kind: 'add', address, birthId, ...place };
    const message = `the node at ${address} does not know cluster version ${version}: upgrade it first`;
    return errorAnswer('CHANGE_REFUSED', message);
  }
  const added = membersOf(configuration).findLast((member) => member.address === address);
  // The address of a voter that is down must not be answered as if a node had been added there.
  const isDead = found.kind === 'unreachable' && configuration.voters.includes(added?.nodeId ?? 0);
  if (added !== undefined && added.nodeId !== place.replaces && !isDead) {
    return { kind: 'add', address, birthId: added.birthId, id: added.nodeId, ...place };
  }
  const problem =
    found.kind === 'formatted'
      ? `the node at ${address} has data already`
      : `no peer port answers at ${address} (${found.reason})`;
  const message = `${problem}; start the new node there first, with an empty data directory and cluster.join: true`;
  return errorAnswer('CHANGE_REFUSED', message);
}

/** The fields of a request, from its JSON body or else its query. Every method throws InvalidRequestError. */
class Given {
  readonly #segment: string;
  readonly #fields: ReadonlyMap<string, unknown>;

  constructor(request: ApiRequest, allowed: readonly string[]) {
    const text = request.text().trim();
    if (text.length > BODY_LENGTH_MAX) {
      throw new InvalidRequestError(`the body must be at most ${BODY_LENGTH_MAX} characters long`);
    }
    const body = text === '' ? {} : parseJson(text, { depthMax: 8, valuesMax: 64 });
    if (typeof body !== 'object' || body === null || Array.isArray(body)) {
      throw wrongType('the body', 'a JSON object', body);
    }
    const { parameters } = request;
    const query = parameters.names().map((name) => [name, parameters.text(name)] as const);
    this.#segment = request.segment;
    this.#fields = new Map<string, unknown>([...query, ...Object.entries(body)]);
    // A field with a typing error must not be overlooked, because the change would then be another one.
    const unknown = [...this.#fields.keys()].find((name) => !allowed.includes(name));
    if (unknown !== undefined) throw wrongType('a field', `one of ${allowed.join(', ')}`, unknown);
  }

  has(name: string): boolean {
    return this.#fields.has(name);
  }

  id(): NodeId {
    return countOf('the id in the path', this.#segment, Number.MAX_SAFE_INTEGER);
  }

  count(name: string, max = Number.MAX_SAFE_INTEGER): number | undefined {
    return this.has(name) ? countOf(name, this.#fields.get(name), max) : undefined;
  }

  flag(name: string): boolean {
    const value = this.#fields.get(name) ?? false;
    if (value === true || value === 'true') return true;
    if (value === false || value === 'false') return false;
    throw wrongType(name, 'true or false', value);
  }

  address(): HostPort {
    const value = this.#fields.get('address') ?? null;
    const address = typeof value === 'string' ? parseAddress(value) : undefined;
    if (address !== undefined && address.host !== '0.0.0.0' && address.host !== '::')
      return address;
    throw wrongType('address', 'the host:port at which the others reach its peer port', value);
  }
}

function countOf(name: string, value: unknown, max: number): number {
  const count = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value;
  if (typeof count === 'number' && Number.isInteger(count) && count >= 1 && count <= max)
    return count;
  const bound = max === Number.MAX_SAFE_INTEGER ? '' : ` up to ${max}`;
  throw wrongType(name, `a positive integer${bound}`, value);
}
