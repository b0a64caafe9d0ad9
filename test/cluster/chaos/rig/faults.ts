// The classes of faults. docs/reference/guarantees.md describes each, and must name them all.

import { namesOf } from './fleet.ts';
import type { Harm, Heal, Scene } from './harms.ts';
import {
  cutPower,
  fillDisk,
  freeze,
  harmInPassing,
  kill,
  partition,
  partitionOneWay,
  stallDisk,
  stop,
} from './harms.ts';
import type { Machine } from './machine.ts';
import { addMember, removeMember, replaceMember, transferLeadership } from './operator.ts';
import { together } from './timeouts.ts';

export interface Fault {
  readonly name: string;
  readonly needs?: 'network' | 'disks';
  /** How often it comes for each time that the others do. */
  readonly weight?: number;
  /** The fault that must come right after this one. */
  readonly followedBy?: Fault;
  /** When it has resolved, the cluster must confirm writes, before what it returns is called. */
  readonly strike: (scene: Scene) => Promise<Heal | undefined>;
}

type Strike = Fault['strike'];

function leaderOrAny({ fleet, random, leader }: Scene): Machine {
  return random.pick([leader, random.pick(fleet.members)]);
}

/** Up to as many as may fail together, the first of them given. */
function minorityWith({ fleet, random, leader }: Scene, first: Machine): readonly Machine[] {
  const further = random.int(Math.floor((fleet.members.length - 1) / 2));
  return [first, ...random.shuffle(fleet.except(first, leader)).slice(0, further)];
}

const theLeader = ({ leader }: Scene) => [leader];
const leaderInMinority = (scene: Scene) => minorityWith(scene, scene.leader);
const anyMinority = (scene: Scene) => minorityWith(scene, leaderOrAny(scene));
const followers = (scene: Scene) =>
  minorityWith(scene, scene.random.pick(scene.fleet.except(scene.leader)));

/** A node that was spared must lead. This also shows that the harm was real. */
function survive(harm: Harm, choose: (scene: Scene) => readonly Machine[]): Strike {
  return async (scene) => {
    const victims = choose(scene);
    const heal = await harm(scene, victims);
    await scene.waiter.pause(scene.random.between(500, 2500));
    await scene.fleet.leader(scene.fleet.except(...victims));
    return heal;
  };
}

/** A fault that leaves nothing to heal. */
function passing(act: (scene: Scene) => Promise<void>): Strike {
  return (scene) => act(scene).then(() => undefined);
}

/** All nodes are hit at once, and started again as soon as possible. */
function outage(harm: Harm): Strike {
  return passing(async (scene) => (await harm(scene, scene.fleet.members))());
}

/** The leader loses sight of some nodes, and the rest sees both sides. */
const partitionPartly: Strike = async (scene) => {
  const heal = await partition(scene, followers(scene), [scene.leader]);
  await scene.waiter.pause(scene.random.between(1500, 3000));
  return heal;
};

/** Each stall is too short for the leader to hand over. */
async function slowDisks(scene: Scene): Promise<void> {
  const victims = anyMinority(scene);
  scene.note(`slow down the disk of ${namesOf(victims)}`);
  for (let stall = 0; stall < 8; stall += 1) {
    const heal = await stallDisk({ ...scene, note: () => undefined }, victims);
    await scene.waiter.pause(scene.random.between(100, 400));
    await heal();
  }
}

/** One machine after the other is hit while the cluster still deals with the one before, up to a majority. */
async function pileUp(scene: Scene): Promise<void> {
  const { fleet, random, leader, waiter } = scene;
  const others = random.shuffle(fleet.except(leader)).slice(0, fleet.members.length >> 1);
  await together(
    [leader, ...others].map(async (victim, i) => {
      await waiter.pause(i * random.between(0, 1200));
      await harmInPassing({ ...scene, random: random.split(String(i)) }, victim);
    }),
  );
}

export const FAULTS: readonly Fault[] = [
  // It shows the silence that the pace of the clients and the machine make by themselves.
  { name: 'none', strike: passing(({ waiter }) => waiter.pause(1500)) },
  { name: 'kill-leader', weight: 3, strike: survive(kill, theLeader) },
  { name: 'kill-followers', strike: survive(kill, followers) },
  { name: 'kill-all', strike: outage(kill) },
  { name: 'freeze', strike: survive(freeze, anyMinority) },
  { name: 'restart', strike: survive(stop, (scene) => [leaderOrAny(scene)]) },
  { name: 'transfer', strike: passing(transferLeadership) },
  { name: 'partition-leader', needs: 'network', strike: survive(partition, leaderInMinority) },
  { name: 'partition-followers', needs: 'network', strike: survive(partition, followers) },
  { name: 'partition-partly', needs: 'network', strike: partitionPartly },
  { name: 'partition-one-way', needs: 'network', strike: survive(partitionOneWay, anyMinority) },
  { name: 'disk-full', needs: 'disks', strike: survive(fillDisk, anyMinority) },
  { name: 'disk-slow', needs: 'disks', strike: passing(slowDisks) },
  { name: 'disk-stalled', needs: 'disks', strike: survive(stallDisk, anyMinority) },
  { name: 'power-cut', needs: 'disks', strike: survive(cutPower, anyMinority) },
  { name: 'power-cut-all', needs: 'disks', strike: outage(cutPower) },
  { name: 'pile-up', strike: passing(pileUp) },
  {
    name: 'member-add',
    strike: passing(addMember),
    followedBy: {
      name: 'member-remove',
      strike: passing((scene) => removeMember(scene, leaderOrAny(scene))),
    },
  },
  { name: 'member-replace', strike: passing((scene) => replaceMember(scene, leaderOrAny(scene))) },
];

export function withSequel(fault: Fault): readonly Fault[] {
  return fault.followedBy === undefined ? [fault] : [fault, fault.followedBy];
}
