// The faults of a run. None of them restarts the survivor.

import { insist } from '../chaos/lib/insist.ts';
import { together } from '../chaos/rig/timeouts.ts';
import { SEGMENT_BYTES, type SoakNode } from './cluster/node.ts';
import { type Scene, type SoakEvent, served } from './scene.ts';

const FILLER_BYTES = 100_000;

type Heal = () => void;
type Harm = (scene: Scene, victim: SoakNode) => Promise<Heal>;

const linger = ({ waiter, random }: Scene) => waiter.pause(random.between(1000, 5000));

const kill: Harm = async (_scene, victim) => {
  await victim.kill();
  return () => victim.start();
};

const stop: Harm = async ({ waiter }, victim) => {
  await victim.stop(waiter);
  return () => victim.start();
};

const pause: Harm = async (_scene, victim) => {
  victim.signal('SIGSTOP');
  return () => victim.signal('SIGCONT');
};

const partition: Harm = async ({ cluster }, victim) => cluster.isolate(victim);

/** The two other nodes must serve meanwhile. */
function harmOne(harm: Harm, role: 'leader' | 'follower'): SoakEvent {
  return async (scene) => {
    const { cluster, random } = scene;
    const isRestart = harm === kill || harm === stop;
    const victim = random.pick(isRestart ? cluster.except(cluster.survivor) : cluster.nodes);
    await cluster.makeLeader(role === 'leader' ? victim : random.pick(cluster.except(victim)));
    scene.note(`the victim is ${victim.name}`);
    const heal = await harm(scene, victim);
    await cluster.leader(cluster.except(victim));
    await served(scene, `without ${victim.name}`);
    await linger(scene);
    heal();
  };
}

const killMajority: SoakEvent = async (scene) => {
  const victims = scene.cluster.except(scene.cluster.survivor);
  await together(victims.map((victim) => victim.kill()));
  await linger(scene);
  for (const victim of victims) victim.start();
};

/** The node stays down until the survivor, which leads, has dropped the entries that it lacks. */
const forceSnapshot: SoakEvent = async ({ cluster, load, waiter, random }) => {
  const { survivor } = cluster;
  const victim = random.pick(cluster.except(survivor));
  const view = () => survivor.v1('GET /v1/node');
  await cluster.makeLeader(survivor);
  await victim.kill();
  const { lastIndex = 0 } = await waiter.until('the leader responds', view);
  const client = load.newClient([survivor.host]);
  // The log is compacted by whole segments, which the transfers alone would take minutes to fill.
  const filler = { action: '', compensate: '', payload: 'x'.repeat(FILLER_BYTES) };
  for (let bytes = 0; bytes <= SEGMENT_BYTES; bytes += FILLER_BYTES)
    await insist(() => client.saga().add(filler).submit());
  client.close();
  await waiter.until(
    `the log is compacted beyond ${lastIndex}`,
    async () => ((await view()).firstIndex ?? 0) > lastIndex + 1,
  );
  victim.start();
};

const transferLeadership: SoakEvent = async ({ cluster, random }) => {
  for (const node of random.shuffle(cluster.nodes)) await cluster.makeLeader(node);
};

function harmBank(condition: 'slow' | 'failing'): SoakEvent {
  return async (scene) => {
    scene.bank.condition = condition;
    await linger(scene);
    if (condition === 'failing') scene.bank.dropConnections();
    scene.bank.condition = 'healthy';
  };
}

/** A slow bank makes sure that steps are running. */
const killWorker: SoakEvent = async (scene) => {
  scene.bank.condition = 'slow';
  await scene.waiter.until('a step is running', () =>
    Promise.resolve(scene.bank.delayedStepCount > 0),
  );
  await scene.worker.kill();
  scene.bank.condition = 'healthy';
  await linger(scene);
  await scene.worker.start(scene.waiter);
};

export const FAULTS: Readonly<Record<string, SoakEvent>> = {
  'kill-leader': harmOne(kill, 'leader'),
  'kill-follower': harmOne(kill, 'follower'),
  'kill-majority': killMajority,
  'restart-leader': harmOne(stop, 'leader'),
  'pause-leader': harmOne(pause, 'leader'),
  'pause-follower': harmOne(pause, 'follower'),
  'partition-leader': harmOne(partition, 'leader'),
  'partition-follower': harmOne(partition, 'follower'),
  'force-snapshot': forceSnapshot,
  'transfer-leadership': transferLeadership,
  'slow-service': harmBank('slow'),
  'failing-service': harmBank('failing'),
  'kill-worker': killWorker,
};
