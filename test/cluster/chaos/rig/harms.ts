// The single things that can be done to machines. Each returns what undoes it. faults.ts combines them.

import type { Prng } from '../../../simulation/prng.ts';
import type { Fleet } from './fleet.ts';
import { namesOf } from './fleet.ts';
import type { Machine } from './machine.ts';
import { FLOOR_BYTES } from './machine.ts';
import type { Waiter } from './timeouts.ts';
import { together } from './timeouts.ts';

/** What one round of a run works with. */
export interface Scene {
  readonly fleet: Fleet;
  readonly waiter: Waiter;
  readonly random: Prng;
  /** Who led when the round began. */
  readonly leader: Machine;
  readonly note: (text: string) => void;
  /** In this round the node may end with this code. Every other end is a failure. */
  readonly allowExit: (machine: Machine, code: number) => void;
}

export type Heal = () => Promise<void>;
export type Harm = (scene: Scene, victims: readonly Machine[]) => Promise<Heal>;

const each = (victims: readonly Machine[], act: (victim: Machine) => unknown) =>
  together(victims.map(async (victim) => act(victim)));

export const kill: Harm = async ({ note }, victims) => {
  note(`kill ${namesOf(victims)}`);
  await each(victims, (victim) => victim.kill());
  return () => each(victims, (victim) => victim.start());
};

export const stop: Harm = async (scene, victims) => {
  scene.note(`stop ${namesOf(victims)}`);
  await each(victims, async (victim) => {
    scene.allowExit(victim, 0);
    victim.signal('SIGTERM');
    await awaitExit(scene, victim);
  });
  return () => each(victims, (victim) => victim.start());
};

export async function awaitExit({ waiter }: Scene, machine: Machine): Promise<void> {
  await waiter.until(`${machine.name} has stopped`, async () => machine.pid === undefined);
  // This ends its supervision, too.
  await machine.kill();
}

export const freeze: Harm = async ({ note }, victims) => {
  note(`freeze ${namesOf(victims)}`);
  await each(victims, (victim) => victim.signal('SIGSTOP'));
  return () => each(victims, (victim) => victim.signal('SIGCONT'));
};

function ways(senders: readonly Machine[], receivers: readonly Machine[], isPortOnly = false) {
  return senders.flatMap((sender) =>
    receivers.map(({ host, peerPort }) => ({
      from: sender.host.address,
      to: host.address,
      ...(isPortOnly && { port: peerPort }),
    })),
  );
}

/** Clients and services still reach both sides, so that a side can give answers which it must not give. */
export async function partition(
  { fleet, note }: Scene,
  victims: readonly Machine[],
  others = fleet.machines.filter((machine) => !victims.includes(machine)),
): Promise<Heal> {
  note(`part ${namesOf(victims)} from ${namesOf(others)}`);
  return fleet.means.network!.drop([...ways(victims, others), ...ways(others, victims)]);
}

/**
 * If all packets of one direction are lost, TCP soon stops in both. If only those to the port of a node are,
 * the connections that this node has opened go on working: it is heard, and hears nothing.
 */
export const partitionOneWay: Harm = async ({ fleet, random, note }, victims) => {
  const [senders = [], receivers = []] = random.shuffle([victims, fleet.except(...victims)]);
  const isPortOnly = random.chance(0.7);
  const what = isPortOnly ? 'connections' : 'packets';
  note(`drop ${what} from ${namesOf(senders)} to ${namesOf(receivers)}`);
  return fleet.means.network!.drop(ways(senders, receivers, isPortOnly));
};

export const stallDisk: Harm = async ({ note }, victims) => {
  note(`stall the disk of ${namesOf(victims)}`);
  await each(victims, ({ disk }) => disk!.freeze());
  return () => each(victims, ({ disk }) => disk!.thaw());
};

export const fillDisk: Harm = async ({ random, note, allowExit }, victims) => {
  const leaveBytes = random.pick([0, FLOOR_BYTES / 4]);
  note(`leave ${leaveBytes} bytes on the disk of ${namesOf(victims)}`);
  for (const victim of victims) allowExit(victim, 75);
  await each(victims, ({ disk }) => disk!.fill(leaveBytes));
  return () => each(victims, ({ disk }) => disk!.makeRoom());
};

/** A machine without power closes no connection and refuses none, so it is taken off the network first. */
export const cutPower: Harm = async (scene, victims) => {
  await freeze({ ...scene, note: () => undefined }, victims);
  const reconnect = scene.fleet.means.network && (await partition(scene, victims));
  const restart = await kill(scene, victims);
  scene.note('lose what was not flushed');
  await each(victims, ({ disk }) => disk!.cutPower());
  return async () => {
    await reconnect?.();
    await restart();
  };
};

/** Does any harm that is possible here, and undoes it after a while, whatever the cluster does meanwhile. */
export async function harmInPassing(scene: Scene, victim: Machine): Promise<void> {
  const { network, diskMiB } = scene.fleet.means;
  const harm = scene.random.pick<Harm>([
    kill,
    freeze,
    ...(network === undefined ? [] : [partition]),
    ...(diskMiB === undefined ? [] : [stallDisk, cutPower]),
  ]);
  const lastsMs = scene.random.between(500, 3000);
  const heal = await harm(scene, [victim]);
  await scene.waiter.pause(lastsMs);
  await heal();
}
