// `assent check` for nodes up to 1.0.0-rc.2, which have no list of problems.

import type { ResponseOf } from '../../contract/index.ts';
import type { Cluster } from '../cluster.ts';
import { conditionOf } from '../commands/destinations.ts';
import { leaderText, toleranceText } from '../commands/members.ts';
import { type Finding, finding } from '../problems.ts';
import { durationText, pluralize, sentenceOf, timeText } from '../text.ts';

type Overview = ResponseOf<'GET /v1/overview'>;

/** The count of dropped events cannot be reset, so a drop is a problem only for this long. */
const RECENT_DROP_MS = 3_600_000;
/** Before this cluster version, a node may lack the archive, backup and webhook endpoints. */
const BACKUPS_AND_WEBHOOKS_VERSION = 4;

export async function checkOlderNode(
  cluster: Cluster,
  patienceMs: number,
  nowMs: number,
): Promise<readonly Finding[]> {
  const overview = await cluster.call('GET /v1/overview', {});
  if (overview.stale) return [checkCluster(overview)];
  const { blockedKeys = [] } = await cluster.call('GET /v1/stuck', {});
  const kept = blockedKeys
    .filter((one) => one.kept)
    .map(({ key, holder }) => `${key} is kept by ${holder}.`);
  return [
    checkCluster(overview),
    checkTransactions(overview, patienceMs),
    checkTargets(await cluster.call('GET /v1/targets', { limit: 5 })),
    ...(kept.length === 0 ? [] : [finding('keys', '', kept)]),
    ...(await checkBackupsAndWebhooks(cluster, nowMs)),
  ];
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
