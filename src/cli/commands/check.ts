// assent check: the cluster's health check, and the egress check for a URL.

import type { OutputOf } from '../../contract/command.ts';
import type { ResponseOf } from '../../contract/index.ts';
import { type Cluster, type NodeResult, problemAt } from '../cluster.ts';
import { command } from '../definition.ts';
import { duration, orElse, text } from '../parameters.ts';
import { durationText, pluralize, sentenceOf, timeText } from '../text.ts';
import { conditionOf } from './destinations.ts';
import { leaderText, toleranceText } from './members.ts';

type Finding = OutputOf<'check'>['checks'][number];
type Overview = ResponseOf<'GET /v1/overview'>;
type NodeCertificates = NodeResult<ResponseOf<'GET /v1/certificates'>>;

const DAY_MS = 86_400_000;
const EXPIRY_WARNING_MS = 21 * DAY_MS;
const EXPIRY_PROBLEM_MS = 3 * DAY_MS;
/** The count of dropped events cannot be reset, so a drop is a problem only for this long. */
const RECENT_DROP_MS = 3_600_000;
/** Before this cluster version, a node may lack the archive, backup and webhook endpoints. */
const BACKUPS_AND_WEBHOOKS_VERSION = 4;

const NEXT_COMMANDS = {
  endpoints: 'raft status',
  cluster: 'member list',
  transactions: 'stuck',
  targets: 'target list',
  archive: 'archive status',
  backup: 'backup status',
  webhooks: 'webhook list',
  certificates: 'cert show',
  peers: 'config list',
};

function finding(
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

function checkEndpoints(nodes: readonly NodeCertificates[]): Finding {
  const problems = nodes.flatMap(({ endpoint, failure }) =>
    failure ? [`${problemAt(endpoint, failure)}.`] : [],
  );
  return finding(
    'endpoints',
    `${pluralize(nodes.length, 'endpoint is reachable', 'endpoints are reachable')}.`,
    problems,
  );
}

/** The API's health value `well` means healthy. */
function checkCluster({ cluster: { health, problems, leaderId, tolerance } }: Overview): Finding {
  const message = [
    ...problems.map(sentenceOf),
    ...(leaderId === null ? [] : [leaderText(leaderId), toleranceText(tolerance)]),
  ].join(' ');
  return { name: 'cluster', state: health === 'well' ? 'ok' : 'problem', message };
}

function checkTransactions(
  { stuck, unfinished, complete }: Overview,
  toleratedAgeMs: number,
): Finding {
  const { count, oldestAgeMs } = stuck;
  if (oldestAgeMs === null) {
    const warnings = complete ? [] : ['There are too many to scan completely.'];
    return finding(
      'transactions',
      `${pluralize(unfinished.count, 'is', 'are')} in progress, and none is stuck.`,
      [],
      warnings,
    );
  }
  const message = `${pluralize(count, 'is', 'are')} stuck. The oldest started ${durationText(oldestAgeMs)} ago.`;
  return {
    name: 'transactions',
    state: oldestAgeMs >= toleratedAgeMs ? 'problem' : 'warning',
    message,
  };
}

/**
 * An unhealthy target service is only a warning. `checkTransactions` reports what is stuck on it.
 */
function checkTargets({ targets }: ResponseOf<'GET /v1/targets'>): Finding {
  const unhealthy = targets.filter(({ health }) => ['paused', 'down', 'failing'].includes(health));
  return finding(
    'targets',
    'None is paused, down or failing.',
    [],
    unhealthy.map(({ target, health }) => `${target} is ${health}.`),
  );
}

function checkWebhooks(
  { webhooks }: ResponseOf<'GET /v1/webhooks'>,
  nowMs: number,
): readonly Finding[] {
  if (webhooks.length === 0) return [];
  const problems: string[] = [];
  const warnings: string[] = [];
  for (const hook of webhooks) {
    const { name, waiting, deadLetters, lastDroppedMs } = hook;
    if (lastDroppedMs !== null) {
      const loss = `${name} has dropped ${pluralize(hook.dropped, 'event')}, the last at ${timeText(lastDroppedMs)}.`;
      (nowMs - lastDroppedMs < RECENT_DROP_MS ? problems : warnings).push(loss);
    }
    if (2 * waiting > hook.eventsMax) problems.push(`${name} is more than half full.`);
    if (hook.paused) warnings.push(`${name} is paused.`);
    else if (hook.failing && waiting > 0) warnings.push(`${name} is failing.`);
    if (deadLetters > 0) warnings.push(`${name} has ${pluralize(deadLetters, 'dead letter')}.`);
  }
  return [finding('webhooks', 'None is failing or has dropped an event.', problems, warnings)];
}

async function checkBackupsAndWebhooks(
  cluster: Cluster,
  nowMs: number,
): Promise<readonly Finding[]> {
  const { clusterVersion } = await cluster.call('GET /v1/node', {});
  if ((clusterVersion ?? 0) < BACKUPS_AND_WEBHOOKS_VERSION) return [];
  return [
    ...checkDestinations(await cluster.call('GET /v1/backup/status', {})),
    ...checkWebhooks(await cluster.call('GET /v1/webhooks', {}), nowMs),
  ];
}

function checkDestinations(status: ResponseOf<'GET /v1/backup/status'>): readonly Finding[] {
  return (['archive', 'backup'] as const).flatMap((name) => {
    const condition = conditionOf(status, name);
    return condition === undefined ? [] : { name, ...condition };
  });
}

function checkCertificates(nodes: readonly NodeCertificates[], nowMs: number): Finding {
  const uses = nodes.flatMap(
    ({ endpoint, response }) => response?.uses.map((use) => ({ endpoint, ...use })) ?? [],
  );
  // Of a CA bundle only the latest expiry counts, because it may contain old, unused CAs.
  const earliestExpiryMs = Math.min(
    ...uses.flatMap(({ certificates, authorities }) => [
      ...certificates.map(({ notAfterMs }) => notAfterMs),
      ...(authorities.length === 0
        ? []
        : [Math.max(...authorities.map(({ notAfterMs }) => notAfterMs))]),
    ]),
  );
  const expiry = Number.isFinite(earliestExpiryMs)
    ? `The earliest expiry is ${timeText(earliestExpiryMs)}.`
    : 'None is in use.';
  const ifExpiresWithin = (ms: number) => (earliestExpiryMs - nowMs < ms ? [expiry] : []);
  const problems = uses.flatMap(({ endpoint, problem }) =>
    problem === null ? [] : [`${endpoint}: ${problem}.`],
  );
  return finding(
    'certificates',
    expiry,
    [...problems, ...ifExpiresWithin(EXPIRY_PROBLEM_MS)],
    ifExpiresWithin(EXPIRY_WARNING_MS),
  );
}

function checkPeerPorts(nodes: readonly NodeCertificates[]): readonly Finding[] {
  const warnings = new Set(nodes.flatMap(({ response }) => response?.warnings ?? []));
  if (warnings.size === 0) return [];
  return [
    finding(
      'peers',
      '',
      [],
      [...warnings].map((warning) => `Unprotected: ${warning}.`),
    ),
  ];
}

const check = command({
  name: 'check',
  summary: 'Check the health of the cluster. Exits with code 5 on a problem.',
  details:
    'Checks endpoints, members, transactions, targets, the archive, scheduled backups, webhooks, certificates and peer ports. Warnings do not change the exit code.',
  options: {
    patience: orElse('5m', duration('Report stuck transactions younger than this as warnings.')),
  },
  prints: ['check'],
  async run({ patience: graceMs }, { cluster, terminal }) {
    const overview = await cluster.call('GET /v1/overview', {});
    const nodes = await cluster.each((node) => node.call('GET /v1/certificates', {}));
    const checks = [
      checkEndpoints(nodes),
      checkCluster(overview),
      ...(overview.stale
        ? []
        : [
            checkTransactions(overview, graceMs),
            checkTargets(await cluster.call('GET /v1/targets', { limit: 5 })),
            ...(await checkBackupsAndWebhooks(cluster, terminal.nowMs())),
          ]),
      checkCertificates(nodes, terminal.nowMs()),
      ...checkPeerPorts(nodes),
    ];
    return { healthy: checks.every(({ state }) => state !== 'problem'), checks };
  },
  show({ checks }, view) {
    const notOk = checks.filter(({ state }) => state !== 'ok');
    return [
      checks.map(({ name, state, message }) =>
        view.wrapped(
          message,
          `${view.state(state)}${' '.repeat(9 - state.length)}${name.padEnd(14)}`,
        ),
      ),
      notOk.length === 0 && ['', 'The cluster is healthy.'],
      view.next(
        Object.fromEntries(notOk.map(({ name }) => [`See the ${name}`, NEXT_COMMANDS[name]])),
      ),
    ];
  },
  exit: ({ healthy }) => (healthy ? 'ok' : 'unhealthy'),
});

const egress = command({
  name: 'check egress',
  summary: 'Check a URL against the egress policy. Exits with code 5 if it is denied.',
  details: 'The node resolves the host, but does not call the URL.',
  example: 'http://bank:8081/debit',
  args: { url: text('url', 'An HTTP URL, or host:port/package.Service/Method.') },
  prints: ['GET /v1/egress'],
  run: (input, { cluster }) => cluster.call('GET /v1/egress', input),
  show: ({ allowed, reason, steps }, view) => [
    view.table(steps, {
      check: (step) => step.check,
      of: ({ subject }) => subject,
      result: ({ result }) => view.state(result),
      why: ({ message }) => message,
    }),
    '',
    view.wrapped(
      allowed
        ? `The call is ${view.state('allowed')}.`
        : `The call is ${view.state('denied')}: ${reason ?? ''}`,
    ),
  ],
  exit: ({ allowed }) => (allowed ? 'ok' : 'unhealthy'),
});

export const CHECK_COMMANDS = [check, egress];
