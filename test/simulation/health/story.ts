// The level `health`: the simulator knows what needs an operator, and compares that with the list of
// problems at every node, and with the alerts.
//
//   LISTED   A condition is a problem within its stated time.
//   CALM     Nothing else is a problem, nor is a condition before that time.
//   ALERTED  Each problem opens an alert, and every alert ends after its cause.
//   TOLERANCE A member that is down, or whose disk hangs, does not count towards the tolerance.
//   ROOM     New transactions are refused if and only if no majority has disk space (disk-quorum.ts
//            DQ1). Accepted transactions go on.

import type { ResponseOf } from '../../../src/contract/index.ts';
import { CLUSTER_URL, jsonResponse } from '../../../src/testing/messages.ts';
import { Cluster } from '../combined/cluster.ts';
import type { Story } from '../combined/story.ts';
import { InvariantViolated } from '../violation.ts';
import {
  beginMemberConditions,
  beginServiceCondition,
  type Condition,
  type Entry,
  type Scene,
} from './conditions.ts';

const EPISODE_COUNT = 2;
const EPISODE_MS = 900_000;
const PROBE_INTERVAL_MS = 60_000;
/** Covers a retry interval, and a change of leader. */
const SLACK_MS = 25_000;
/** A problem of the members lasts a minute before it alerts, and the transactions are counted as often. */
const ALERT_DELAY_MS = 90_000;

export const healthStory: Story = async (world) => {
  const services = new Map<string, () => number>();
  const cluster = new Cluster(world, ({ url }) =>
    Promise.resolve(jsonResponse(services.get(url.origin)?.() ?? 200, {})),
  );
  const post = async (path: string, input: object) =>
    (await cluster.serve(requestOf(path, input))).status;
  const scene = { world, cluster, services, post, random: world.random.split('health') };
  world.deadlineMs = 2 * EPISODE_COUNT * EPISODE_MS;
  await cluster.format(3);
  for (let count = 0; count < EPISODE_COUNT; count++) await runEpisode(scene, `e${count}`);
};

function requestOf(path: string, input?: object) {
  const body = input && Buffer.from(JSON.stringify(input));
  const method = input === undefined ? 'GET' : 'POST';
  return { from: 'program', method, url: new URL(CLUSTER_URL + path), headers: [], body } as const;
}

async function read<Body>({ cluster }: Scene, nodeId: number, path: string): Promise<Body> {
  const { status, body } = await cluster.node(nodeId).serve(requestOf(path));
  if (status !== 200) throw new InvariantViolated('LISTED', `${path} at node ${nodeId}: ${status}`);
  return JSON.parse(body.toString()) as Body;
}

async function runEpisode(scene: Scene, id: string): Promise<void> {
  const { world, cluster, random, post } = scene;
  const accepted = { gid: `${id}-accepted`, trans_type: 'tcc', timeout_to_fail: 3_600 };
  await post('/api/dtmsvr/prepare', accepted);
  const startMs = world.nowMs;
  const conditions: Condition[] = [];
  for (let count = random.int(4); count > 0; count--)
    conditions.push(await beginServiceCondition(scene, `${id}-${count}`));
  await world.sleep(1_000);
  conditions.push(...beginMemberConditions(scene));
  world.note('episode', conditions.map(({ name }) => name).join(', '));

  while (world.nowMs - startMs < EPISODE_MS) {
    await world.sleep(PROBE_INTERVAL_MS);
    await judge(scene, conditions, world.nowMs - startMs);
  }
  await checkRoom(scene, conditions, accepted);
  if (random.chance(0.5) && (await cluster.transferLeadership())) {
    await world.sleep(SLACK_MS);
    await judge(scene, conditions, world.nowMs - startMs);
  }

  for (const { end } of conditions.toReversed()) await end();
  await world.sleep(ALERT_DELAY_MS + cluster.alertQuietMs + SLACK_MS);
  await judge(scene, [], 0);
  const [alert] = openAlertsOf(scene, 1);
  if (alert !== undefined) throw new InvariantViolated('ALERTED', `"${alert.summary}" stays open`);
}

function openAlertsOf({ cluster }: Scene, nodeId: number) {
  const alerts = cluster.node(nodeId).replica!.alerts!.list();
  return alerts.filter(({ endedMs }) => endedMs === null);
}

async function judge(scene: Scene, conditions: readonly Condition[], ageMs: number): Promise<void> {
  // A node whose disk hangs cannot read linearizably, so it reports that it is unavailable.
  const healthy = [1, 2, 3].filter(
    (id) => !conditions.some(({ downId, hungId }) => downId === id || hungId === id),
  );
  for (const nodeId of healthy) {
    const list = await read<ResponseOf<'GET /v1/problems'>>(scene, nodeId, '/v1/problems');
    const severe = list.problems.filter(({ severity }) => severity === 'problem');
    const where = `at node ${nodeId} after ${Math.round(ageMs / 1_000)} s`;
    const { message } = list.areas.find(({ area }) => area === 'cluster')!;
    scene.world.count(`checked.tolerance.${healthy.length}`);
    if (!message.includes(`tolerates ${healthy.length === 3 ? 1 : 'no'} voter failure`))
      throw new InvariantViolated('TOLERANCE', `"${message}" ${where}`);
    const possible = conditions.filter(({ severeAfterMs }) => ageMs >= severeAfterMs - SLACK_MS);
    const stray = severe.find((entry) => !possible.some(({ explains }) => explains(entry)));
    if (stray !== undefined) throw new InvariantViolated('CALM', `"${stray.message}" ${where}`);
    scene.world.count('checked.calm');
    for (const { name, severeAfterMs, explains } of conditions) {
      if (ageMs < severeAfterMs + SLACK_MS) continue;
      const entry = severe.find(explains);
      if (entry === undefined) throw new InvariantViolated('LISTED', `no ${name} ${where}`);
      scene.world.count('checked.listed');
      if (ageMs >= severeAfterMs + ALERT_DELAY_MS) await checkAlert(scene, nodeId, entry);
    }
  }
}

async function checkAlert(scene: Scene, nodeId: number, entry: Entry): Promise<void> {
  const alerts = openAlertsOf(scene, nodeId);
  scene.world.count('checked.alerted');
  if (!alerts.some(({ area, target }) => area === entry.area || target === entry.subject))
    throw new InvariantViolated('ALERTED', `"${entry.message}" has no alert`);
}

async function checkRoom(
  { world, post }: Scene,
  conditions: readonly Condition[],
  accepted: { readonly gid: string },
): Promise<void> {
  const fullCount = conditions.filter(({ fullId }) => fullId !== undefined).length;
  const statuses = [
    await post('/api/dtmsvr/prepare', { gid: `${accepted.gid}-new`, trans_type: 'tcc' }),
    await post('/api/dtmsvr/submit', accepted),
  ];
  world.count(`checked.room.${fullCount}`);
  if (statuses.join() !== (fullCount < 2 ? '200,200' : '503,200'))
    throw new InvariantViolated(
      'ROOM',
      `with ${fullCount} full disks, a new and an accepted transaction get ${statuses.join(' and ')}`,
    );
}
