// The admin API for target services (each a scheme, host and port) and their alerts. Replicated
// data comes from this node's state, and live statistics from the leader.

import type { ResponseOf } from '../../contract/index.ts';
import {
  type Alert,
  changedTarget,
  changeTarget,
  changeTargetPath,
  type TargetChange,
  TOO_MANY_PATHS,
  targetHistory,
} from '../../engine/admin/index.ts';
import type { TransactionFilter } from '../../engine/descriptions/index.ts';
import {
  defaultTargetRecord,
  StepLimiter,
  type TargetRecord,
} from '../../engine/execution/index.ts';
import type { LiveQueue } from '../../engine/queues/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import {
  findTarget,
  HEALTH_STATES,
  type LiveTarget,
  viewOfTarget,
} from '../../engine/targets/index.ts';
import {
  INVALID_TARGET,
  mayHavePrefix,
  PREFIX_FORM,
  prefixOf,
  queueAddressOf,
  START_URL,
  targetOfQueue,
} from '../../engine/transaction/index.ts';
import { shownValue } from '../dtm/index.ts';
import { ApiError, type Call, type Handlers } from './call.ts';
import { needsWorker } from './queues.ts';

type TargetView = ResponseOf<'GET /v1/targets'>['targets'][number];

const NAMES_SHOWN_MAX = 5;

interface TargetsSnapshot {
  readonly names: readonly string[];
  readonly stats: ReadonlyMap<string, LiveTarget> | undefined;
  /** The open alerts. */
  readonly alerts: readonly Alert[];
  readonly queues: readonly LiveQueue[];
}

interface TargetChangeInput {
  readonly target: string;
  readonly path?: string | undefined;
  readonly reason?: string | undefined;
  readonly dryRun: boolean;
  readonly force?: boolean;
}

export const targetHandlers = {
  'GET /v1/targets': async ({ limit }, call) => {
    const targets = await call.read(() => targetViews(call.replica));
    return { targets: targets.slice(0, limit), total: targets.length };
  },
  'GET /v1/targets/{target}': async ({ target }, call) => {
    const snapshot = await readTargets(call);
    const { names, stats, alerts } = snapshot;
    const isKnown = findTarget(target, names).found.length > 0;
    const name = nameOf(target, isKnown ? names : await withStuckTargets(names, call));
    const { admin, raft, targets } = call.replica;
    const found = stats?.has(name) === true ? await targets.addresses(name) : undefined;
    const targetStats = stats?.has(name) === true ? await targets.live(name) : undefined;
    return {
      ...viewOf(recordOf(call, name), snapshot, targetStats ?? stats),
      ...found,
      steps: new StepLimiter(admin.state, name, { timeMs: raft.logTimeNowMs(), term: 0 }).counts,
      alerts: alerts.filter((alert) => alert.target === name).map(alertView),
      history: targetHistory(admin.state, name, raft.logTimeNowMs()),
    };
  },
  'POST /v1/targets/{target}/pause': (input, call) =>
    change(call, input, { kind: 'pause', forMs: input.forMs ?? null }),
  'POST /v1/targets/{target}/resume': (input, call) => change(call, input, { kind: 'resume' }),
  'POST /v1/targets/{target}/limits': (input, call) => {
    const { callsPerSecond, concurrency, releasePerSecond } = input;
    const limits = { callsPerSecond, concurrency, releasePerSecond };
    if (Object.values(limits).every((limit) => limit === undefined)) {
      throw new ApiError(
        'BAD_REQUEST',
        `at least one of ${Object.keys(limits).join(', ')} is needed`,
      );
    }
    return change(call, input, { kind: 'limits', limits });
  },
  'GET /v1/alerts': async ({ state, limit }, call) => {
    const all = await call.read(() => call.replica.alerts?.list() ?? []);
    const views = all.map(alertView).reverse();
    const states = state === undefined ? ['open', 'ended'] : [state];
    const alerts = states.flatMap((wanted) => views.filter((alert) => alert.state === wanted));
    return { alerts: alerts.slice(0, limit) };
  },
} satisfies Partial<Handlers>;

/** Normalizes the filter's target name and path, as for a pause. @throws ApiError */
export async function withTargetName<F extends Pick<TransactionFilter, 'target' | 'path'>>(
  rawFilter: F,
  call: Call,
): Promise<F> {
  const { target: text, path } = rawFilter;
  if (path !== undefined && text === undefined)
    throw new ApiError('BAD_REQUEST', 'path needs a target');
  const filter = path === undefined ? rawFilter : { ...rawFilter, path: checkedPrefix(path) };
  if (text === undefined || text === INVALID_TARGET) return filter;
  const { name } = findTarget(text, []);
  if (name?.includes('://') === true) return { ...filter, target: name };
  const { names } = await readTargets(call);
  const known = await withStuckTargets(names, call);
  // A complete name need not be known, because finished transactions can have it.
  return { ...filter, target: nameOf(text, known, name === undefined ? undefined : true) };
}

/** @throws ApiError */
function checkedPrefix(text: string): string {
  const prefix = prefixOf(text);
  if (prefix !== undefined) return prefix;
  throw new ApiError('BAD_REQUEST', `path must be ${PREFIX_FORM}, got ${shownValue(text)}`);
}

/**
 * Adds the targets of stuck transactions, which a new leader does not know until it retries them.
 */
async function withStuckTargets(names: readonly string[], call: Call): Promise<string[]> {
  const { groups } = await call.replica.monitor.count();
  return [...new Set([...names, ...groups.map(({ target }) => target).filter(Boolean)])];
}

function readTargets(call: Call): Promise<TargetsSnapshot> {
  return call.read(() => snapshotOf(call.replica));
}

async function snapshotOf({ targets, alerts, queues }: LocalReplica): Promise<TargetsSnapshot> {
  const [stats, live = []] = await Promise.all([targets.live(), queues.live()]);
  const all = alerts?.list() ?? [];
  const called = [...(stats?.keys() ?? []), ...live.map(({ name }) => targetOfQueue(name))];
  const names = [...new Set([...targets.records().keys(), ...called])].sort();
  return { names, stats, alerts: all.filter(({ endedMs }) => endedMs === null), queues: live };
}

/** Nodes do not call a queue's workers, so the statistics of calls do not show that it has none. */
function viewOf(
  record: TargetRecord,
  { alerts, queues }: TargetsSnapshot,
  stats: TargetsSnapshot['stats'],
): TargetView {
  const view = viewOfTarget(record, stats, alerts);
  const queue = queueAddressOf(record.target)?.queue;
  if (queue === undefined) return view;
  const live = queues.find(({ name }) => name === queue);
  if (view.health === 'paused' || live === undefined || !needsWorker(live))
    return { ...view, queue };
  const summary = `${record.target} has no worker that takes its work.`;
  return { ...view, queue, health: 'no_worker', summary };
}

/** Those that need attention come first. */
export async function targetViews(replica: LocalReplica): Promise<readonly TargetView[]> {
  const snapshot = await snapshotOf(replica);
  return snapshot.names
    .map((name) =>
      viewOf(replica.targets.recordOf(name) ?? defaultTargetRecord(name), snapshot, snapshot.stats),
    )
    .sort((one, other) => HEALTH_STATES.indexOf(one.health) - HEALTH_STATES.indexOf(other.health));
}

function some(names: readonly string[]): string {
  const more = names.length > NAMES_SHOWN_MAX ? ' and more' : '';
  return names.slice(0, NAMES_SHOWN_MAX).join(', ') + more;
}

/** A prefix that matches nothing is accepted, because its first call may be yet to come. */
async function pathWarnings(call: Call, target: string, path: string): Promise<readonly string[]> {
  const live = (await call.replica.targets.live(target))?.get(target);
  const routes = [...new Set(live?.routes?.map(({ route }) => route))];
  if (routes.some((route) => mayHavePrefix(route, path))) return [];
  return [
    routes.length === 0
      ? `The leader knows no route of ${target} yet, so it cannot check that ${path} matches one.`
      : `No known route matches ${path}, so the calls to ${some(routes)} go on. A prefix matches whole segments only.`,
  ];
}

function recordOf(call: Call, name: string): TargetRecord {
  return call.replica.targets.recordOf(name) ?? defaultTargetRecord(name);
}

/**
 * Resolves an operator's text to one target name. `force` accepts an unknown target, and is
 * undefined where the endpoint has no such field. @throws ApiError
 */
function nameOf(text: string, known: readonly string[], force?: boolean): string {
  const { name, found } = findTarget(text, known);
  if (found.length > 1) {
    throw new ApiError(
      'BAD_REQUEST',
      `target ${shownValue(text)} fits ${some(found)}; name one of them`,
    );
  }
  const chosen = found[0] ?? (force === true ? name : undefined);
  if (chosen !== undefined) return chosen;
  if (force === true) {
    throw new ApiError(
      'BAD_REQUEST',
      `target must be a URL of HTTP, host:port for gRPC, or queue:NAME, got ${shownValue(text)}`,
    );
  }
  const others = known.length === 0 ? '' : `; it knows ${some(known)}`;
  const advice = force === undefined ? '' : '; if the name is right, repeat this with force';
  throw new ApiError(
    'NO_SUCH_THING',
    `the current leader has never seen the target ${shownValue(name ?? text)}${others}${advice}`,
  );
}

async function change(
  call: Call,
  { target: text, path: prefix, reason = '', dryRun, force }: TargetChangeInput,
  wanted: TargetChange,
): Promise<ResponseOf<'POST /v1/targets/{target}/pause'>> {
  const path = prefix === undefined ? undefined : checkedPrefix(prefix);
  const snapshot = await readTargets(call);
  const { targets, raft } = call.replica;
  const target = nameOf(text, snapshot.names, force);
  if (target === START_URL)
    throw new ApiError(
      'NOT_POSSIBLE',
      `${START_URL} is no service, so pause or limit the targets of the started transactions`,
    );
  const warnings =
    path === undefined || wanted.kind === 'resume' ? [] : await pathWarnings(call, target, path);
  if (dryRun) {
    const before = recordOf(call, target);
    const context = { timeMs: Math.round(raft.logTimeNowMs()), actor: call.actor, reason };
    const after = changedTarget(before, wanted, context, path);
    if (after === undefined) throw new ApiError('NOT_POSSIBLE', TOO_MANY_PATHS);
    const view = viewOf(after, snapshot, snapshot.stats);
    return { target: view, changed: after !== before, warnings, index: null };
  }
  const command = path === undefined ? changeTarget : changeTargetPath;
  const { index, result } = await call.propose(command, { target, path, change: wanted }, reason);
  // Waits for the leader's confirmation: this node can apply a pause before the leader, which would
  // then still start calls.
  const confirmed = await targets.live(target);
  if (confirmed === undefined && wanted.kind === 'pause') {
    throw new ApiError(
      'OUTCOME_UNKNOWN',
      'the pause is recorded, but no leader has confirmed that it starts no more calls; repeat the request',
    );
  }
  const view = viewOf(result.record, snapshot, confirmed);
  return { target: view, changed: result.changed, warnings, index };
}

/** Omits the alert's sample call, because not every reader may see its URL and error. */
function alertView(alert: Alert): ResponseOf<'GET /v1/alerts'>['alerts'][number] {
  const { id, target, errorKind, summary, count, countMax, oldestMs, gids } = alert;
  const { openedMs, updatedMs, endedMs, delivery } = alert;
  const state = endedMs === null ? 'open' : 'ended';
  return {
    id,
    state,
    target,
    errorKind,
    area: alert.area,
    summary,
    count,
    countMax,
    oldestMs,
    gids,
    openedMs,
    updatedMs,
    endedMs,
    delivery,
  };
}
