// What an operator does during a run. Each change of the members is made while a machine is harmed.

import type { Scene } from './harms.ts';
import { awaitExit, harmInPassing } from './harms.ts';
import type { Machine } from './machine.ts';
import { together } from './timeouts.ts';

interface AdminRequest {
  readonly method: 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: object;
}

/** A refusal (422) is among them, because a change can be unsafe for as long as a node is harmed. */
const TRY_AGAIN = [422, 503, 504];

/** Repeats a request at one member after the other until it is done. */
async function insist(
  scene: Scene,
  { method, path, body }: AdminRequest,
): Promise<{ readonly id: number }> {
  const { members } = scene.fleet;
  let turn = scene.random.split(path).int(members.length);
  const { status, text } = await scene.waiter.until(`${method} ${path} is done`, async () => {
    const answer = await members[turn++ % members.length]!.operate(method, path, body);
    if (TRY_AGAIN.includes(answer.status)) throw new Error(answer.text);
    return answer;
  });
  if (status !== 200) throw new Error(`${method} ${path} was answered with ${status} ${text}`);
  return JSON.parse(text) as { readonly id: number };
}

/** The harm begins a moment after the request, so that it often falls into the middle of the change. */
async function insistUnderFire(scene: Scene, request: AdminRequest, subject: Machine) {
  const { fleet, random, waiter } = scene;
  const leader = await fleet.leader();
  const victim = random.pick([leader, leader, subject, random.pick(fleet.members)]);
  const delayMs = Math.min(2000, random.exponential(request.method === 'DELETE' ? 50 : 300));
  const done = insist(scene, request);
  await together([done, waiter.pause(delayMs).then(() => harmInPassing(scene, victim))]);
  return done;
}

async function admit(scene: Scene, machine: Machine, path: string): Promise<void> {
  const { fleet, waiter } = scene;
  await machine.wipe();
  machine.start();
  await waiter.until(`${machine.name} waits to be admitted`, () => machine.get('/livez'));
  const highest = Math.max(...fleet.machines.map(({ id }) => id));
  const request: AdminRequest = { method: 'POST', path, body: { address: machine.peerAddress } };
  const { id } = await insistUnderFire(scene, request, machine);
  if (!(id > highest))
    throw new Error(`${machine.name} got id ${id}, which is not above ${highest}`);
  scene.note(`${machine.name} is node ${id}`);
  machine.id = id;
  fleet.members = [...fleet.members, machine];
}

function anySpare({ fleet, random }: Scene): Machine {
  return random.pick(fleet.machines.filter((machine) => !fleet.members.includes(machine)));
}

export async function addMember(scene: Scene): Promise<void> {
  const machine = anySpare(scene);
  scene.note(`add ${machine.name}`);
  await admit(scene, machine, '/v1/members');
}

/** The removed node must stop by itself. Clients go on using it until then. */
export async function removeMember(scene: Scene, machine: Machine): Promise<void> {
  scene.note(`remove ${machine.name}`);
  scene.allowExit(machine, 65);
  await insistUnderFire(scene, { method: 'DELETE', path: `/v1/members/${machine.id}` }, machine);
  await awaitExit(scene, machine);
  scene.fleet.members = scene.fleet.except(machine);
}

/** A node loses its disk. An empty one takes its place, at the same address or at another. */
export async function replaceMember(scene: Scene, lost: Machine): Promise<void> {
  await lost.kill();
  scene.fleet.members = scene.fleet.except(lost);
  const machine = anySpare(scene);
  scene.note(`kill ${lost.name} for good, and put an empty ${machine.name} in its place`);
  await admit(scene, machine, `/v1/members/${lost.id}/replace`);
}

export async function transferLeadership(scene: Scene): Promise<void> {
  const { id, name } = scene.random.pick(scene.fleet.except(scene.leader));
  scene.note(`hand over to ${name}`);
  await insist(scene, { method: 'POST', path: '/v1/raft/transfer-leader', body: { to: id } });
}
