// What the level `health` does to a cluster, and from when each condition must fail `assent check`.

import type { ResponseOf } from '../../../src/contract/index.ts';
import type { Cluster } from '../combined/cluster.ts';
import type { World } from '../combined/world.ts';
import type { Prng } from '../prng.ts';

export type Entry = ResponseOf<'GET /v1/problems'>['problems'][number];

export interface Condition {
  readonly name: string;
  /** How long after its start the list has it as a problem. Infinite: it needs no operator. */
  readonly severeAfterMs: number;
  readonly explains: (entry: Entry) => boolean;
  readonly end: () => unknown;
  /** The node whose process is gone, or whose disk hangs or is full. */
  readonly downId?: number;
  readonly hungId?: number;
  readonly fullId?: number;
}

export interface Scene {
  readonly world: World;
  readonly cluster: Cluster;
  readonly random: Prng;
  /** By origin, the status with which a service responds. */
  readonly services: Map<string, () => number>;
  /** Resolves with the HTTP status. */
  readonly post: (path: string, input: object) => Promise<number>;
}

const PATIENCE_MS = 300_000;
const NEVER = Number.POSITIVE_INFINITY;
const WAIT_SECONDS = 400;

const says = (text: string) => (entry: Entry) =>
  entry.area === 'cluster' && entry.message.toLowerCase().includes(text);

function fullDisk({ cluster }: Scene, id: number): Condition {
  cluster.node(id).setDiskFull(true);
  const end = () => cluster.node(id).setDiskFull(false);
  const explains = says(`node ${id} has no room`);
  return { name: `full disk ${id}`, severeAfterMs: 0, explains, end, fullId: id };
}

/** Only a write shows that a disk hangs. */
function hungDisk({ world, cluster, post }: Scene, id: number): Condition {
  const end = cluster.node(id).hangDisk();
  world.spawn(() =>
    post('/api/dtmsvr/prepare', { gid: `write-${world.nowMs}`, trans_type: 'tcc' }),
  );
  const explains = says(`node ${id} is behind, because its disk hangs`);
  return { name: `hung disk ${id}`, severeAfterMs: 0, explains, end, hungId: id };
}

function wrongClock({ cluster, random }: Scene, id: number): Condition {
  const { process } = cluster.node(id);
  process.wallOffsetMs = random.pick([-1, 1]) * random.pick([2_000, 3_600_000]);
  const end = () => (process.wallOffsetMs = 0);
  return { name: `clock ${id}`, severeAfterMs: 0, explains: says(`clock of node ${id}`), end };
}

function nodeDown({ cluster }: Scene, id: number): Condition {
  const explains = says(`node ${id} is unreachable`);
  return { name: `down ${id}`, severeAfterMs: 0, explains, end: cluster.kill(id), downId: id };
}

/** A quorum stays up. */
export function beginMemberConditions(scene: Scene): readonly Condition[] {
  const [one = 1, other = 2] = scene.random.shuffle([1, 2, 3]);
  return scene.random.pick<() => readonly Condition[]>([
    () => [],
    () => [fullDisk(scene, one)],
    () => [fullDisk(scene, one), fullDisk(scene, other)],
    () => [fullDisk(scene, one), nodeDown(scene, other)],
    () => [fullDisk(scene, one), wrongClock(scene, other)],
    () => [wrongClock(scene, one)],
    () => [nodeDown(scene, one)],
    () => [hungDisk(scene, one)],
    () => [hungDisk(scene, one), wrongClock(scene, other)],
  ])();
}

interface ServiceKind {
  readonly severeAfterMs: number;
  readonly statusAt: (ageMs: number) => number;
  readonly delaySeconds?: number;
  readonly isPivot?: true;
  readonly rule?: readonly [action: string, input: object];
}

const LATE_MS = 1_000 * WAIT_SECONDS + PATIENCE_MS;
const SERVICE_KINDS: Readonly<Record<string, ServiceKind>> = {
  failing: { severeAfterMs: PATIENCE_MS, statusAt: () => 503 },
  ongoing: { severeAfterMs: NEVER, statusAt: () => 425 },
  'ongoing-then-failing': {
    severeAfterMs: LATE_MS,
    statusAt: (ageMs) => (ageMs < 1_000 * WAIT_SECONDS ? 425 : 503),
  },
  'failing-then-ongoing': {
    severeAfterMs: NEVER,
    statusAt: (ageMs) => (ageMs < 1_000 ? 503 : 425),
  },
  'delayed-failing': { severeAfterMs: LATE_MS, statusAt: () => 503, delaySeconds: WAIT_SECONDS },
  delayed: { severeAfterMs: NEVER, statusAt: () => 200, delaySeconds: 86_400 },
  'pivot-in-doubt': { severeAfterMs: 0, statusAt: () => 502, isPivot: true },
  paused: { severeAfterMs: NEVER, statusAt: () => 200, rule: ['pause', { force: true }] },
  'falling-behind': {
    severeAfterMs: PATIENCE_MS,
    statusAt: () => 200,
    rule: ['limits', { callsPerSecond: 0.01, force: true }],
  },
};

/** Each has a service of its own. */
export async function beginServiceCondition(scene: Scene, id: string): Promise<Condition> {
  const { world, random, services, post } = scene;
  const [name, kind] = random.pick(Object.entries(SERVICE_KINDS));
  const { severeAfterMs, statusAt, delaySeconds, isPivot, rule } = kind;
  const [origin, startMs] = [`http://${name}-${id}`, world.nowMs];
  services.set(origin, () => statusAt(world.nowMs - startMs));
  if (rule) await post(`/v1/targets/${encodeURIComponent(origin)}/${rule[0]}`, rule[1]);
  // With a long interval, a call fails too rarely for the alert of its target.
  const isRare = name === 'failing' && random.chance(0.5);
  const gids = Array.from({ length: name === 'falling-behind' ? 20 : 1 }, (_, at) => `${id}-${at}`);
  for (const gid of gids)
    await post('/api/dtmsvr/submit', {
      gid,
      trans_type: isPivot ? 'saga' : 'msg',
      steps: [{ action: `${origin}/do`, ...(isPivot && { compensate: '', pivot: true }) }],
      payloads: ['{}'],
      retry_interval: isRare ? 3_600 : 10,
      ...(delaySeconds && { custom_data: JSON.stringify({ delay: delaySeconds }) }),
    });
  return {
    name,
    severeAfterMs,
    explains: ({ area, subject }) => area === 'transactions' && subject === `${origin}:80`,
    end: () =>
      Promise.all(
        gids.map((gid) => post(`/v1/transactions/${gid}/force-stop`, { reason: 'over' })),
      ),
  };
}
