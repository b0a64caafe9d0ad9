// Membership requests on real Raft nodes in memory, with time in the hands of the test.

import { afterEach, describe, expect, it } from 'vitest';
import {
  Members,
  type MembershipOutcome,
  type MembershipRequest,
} from '../../../../src/engine/members/index.ts';
import { type ForwardTransport, PeerRpc } from '../../../../src/engine/operations/index.ts';
import { CLUSTER_VERSION_MAX } from '../../../../src/raft/index.ts';
import { MemoryCluster } from '../../../support/raft-memory.ts';

const FINALIZE: MembershipRequest = { kind: 'finalize', clusterVersion: CLUSTER_VERSION_MAX };
const remove = (id: number, acceptsNoTolerance = false): MembershipRequest => ({
  kind: 'remove',
  id,
  acceptsNoTolerance,
});
const saying = (text: string) => ({ message: expect.stringContaining(text) as unknown });

class World {
  readonly cluster: MemoryCluster;
  readonly members = new Map<number, Members>();
  readonly rpc = new Map<number, PeerRpc>();
  /** Nodes that do not know the newest cluster version. */
  readonly older = new Set<number>();
  /** Nodes that take part in consensus, but whose answers to questions get lost. */
  readonly mute = new Set<number>();
  readonly recovering = new Set<number>();
  readonly details = new Map<number, object>();
  handOverCount = 0;

  constructor(size: number) {
    const ids = Array.from({ length: size }, (_, at) => at + 1);
    this.cluster = new MemoryCluster(ids);
    const { older } = this;
    for (const nodeId of ids) {
      const { node } = this.cluster.get(nodeId);
      const { clock } = this.cluster;
      const rpc = new PeerRpc({
        nodeId,
        forward: this.#forward(),
        clock,
        raft: node,
        leaderTimeoutMs: 1_000,
      });
      this.rpc.set(nodeId, rpc);
      const members = new Members({
        nodeId,
        raft: {
          members: node.members,
          readIndex: (timeoutMs) => node.readIndex(timeoutMs),
          leadership: () => ({ ...node.leadership(), recovering: this.recovering.has(nodeId) }),
          get appliedIndex() {
            return node.appliedIndex;
          },
        },
        rpc,
        clock: this.cluster.clock,
        electionTimeoutMs: 1_000,
        get clusterVersionMax() {
          return older.has(nodeId) ? CLUSTER_VERSION_MAX - 1 : CLUSTER_VERSION_MAX;
        },
        details: () => this.details.get(nodeId) ?? {},
        addresses: new Map(ids.map((id) => [id, `host${id}:1`])),
        transferLeadership: (to) => {
          this.handOverCount += 1;
          return node.transferLeadership(to);
        },
      });
      this.members.set(nodeId, members);
    }
  }

  ask(at: number, request: MembershipRequest, timeoutMs = 15_000): Promise<MembershipOutcome> {
    return this.end(this.members.get(at)!.change(request, timeoutMs));
  }

  async end<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false;
    const watched = work.finally(() => {
      hasEnded = true;
    });
    await this.cluster.clock.until(() => hasEnded, 30_000);
    return watched;
  }

  configuration(at: number) {
    return this.cluster.get(at).node.members.view().current;
  }

  #forward(): ForwardTransport {
    return {
      forward: (to, request, done) => {
        if (!this.cluster.nodes.has(to)) done({ kind: 'notSent' });
        else if (!this.mute.has(to))
          void this.rpc.get(to)!.serve(request, (bytes) => done({ kind: 'reply', bytes }));
      },
      onForward: () => undefined,
      notify: () => undefined,
      onNotify: () => undefined,
    };
  }
}

let world: World;
afterEach(() => expect(world.cluster.fatals).toEqual([]));

/** Node 1 leads. */
async function begin(size: number, isFinalized = true): Promise<void> {
  world = new World(size);
  await world.cluster.elect();
  await world.cluster.clock.advance(200);
  expect(await world.ask(2, { kind: 'lead', id: 1 })).toMatchObject({ leaderId: 1 });
  if (isFinalized) await world.ask(2, FINALIZE);
  world.handOverCount = 0;
}

describe('an upgrade', () => {
  it('shows the release and the disk of those members that tell them', async () => {
    await begin(3);
    const facts = { version: '1.2.3', disk: { freeBytes: 7, logBytes: 5, isLow: true } };
    world.details.set(3, facts);
    const { members } = await world.end(world.members.get(1)!.describe());
    expect(members.map(({ version, disk }) => ({ version, disk }))).toEqual([{}, {}, facts]);
  });

  it('LS3: is finalized only when every member is new, and records the addresses', async () => {
    await begin(3, false);
    for (const id of [1, 3]) {
      world.older.add(id);
      const request = { ...FINALIZE, acceptsUnreachable: true };
      expect(await world.ask(2, request)).toMatchObject(saying('upgrade it first'));
      world.older.clear();
    }
    expect(world.configuration(1).version).toBeUndefined();
    expect(await world.ask(2, FINALIZE)).toMatchObject({
      kind: 'done',
      clusterVersion: CLUSTER_VERSION_MAX,
    });
    expect(world.configuration(1).members[2]).toMatchObject({ address: 'host3:1' });
  });

  it('LS3: is finalized without a dead node only on request, and only if a majority is known to be new', async () => {
    await begin(3, false);
    world.cluster.crash(3);
    expect(await world.ask(1, FINALIZE)).toMatchObject(saying('node 3 does not answer'));
    const request = { ...FINALIZE, acceptsUnreachable: true };
    world.mute.add(2);
    expect(await world.ask(1, request)).toMatchObject({ kind: 'rejected' });
    world.mute.clear();
    expect(await world.ask(1, request)).toMatchObject({ clusterVersion: CLUSTER_VERSION_MAX });
  });

  it('lets an old node take over meanwhile', async () => {
    await begin(3, false);
    world.older.add(3);
    expect(await world.ask(2, { kind: 'lead', id: 3 })).toMatchObject({
      kind: 'done',
      leaderId: 3,
    });
  });
});

describe('a change of the voters', () => {
  it('is completed by the next leader when the first dies in its middle', async () => {
    await begin(5);
    const outcome = world.members.get(2)!.change(remove(5, true), 15_000);
    await world.cluster.clock.until(() => world.configuration(1).outgoing.length > 0);
    world.cluster.crash(1);
    expect(await world.end(outcome)).toMatchObject({ kind: 'done', voters: [1, 2, 3, 4] });
  });

  it('is unfinished, not refused, if a step is refused after it has added a learner', async () => {
    await begin(5);
    const node = { address: 'host6:1', birthId: 'b6', asLearner: false };
    const outcome = world.members.get(2)!.change({ kind: 'add', ...node, replaces: 5 }, 15_000);
    await world.cluster.clock.until(() => world.configuration(2).learners.length > 0);
    expect(await world.ask(3, remove(5, true))).toMatchObject({ kind: 'done' });
    expect(await world.end(outcome)).toMatchObject({
      kind: 'unfinished',
      id: 6,
      ...saying('was added as a learner, but the next step was refused'),
    });
  });

  it('LS4: that removes the leader lets it hand over first, but only if the change is allowed', async () => {
    await begin(3);
    const tolerance = { before: 1, after: 0 };
    expect(await world.ask(2, remove(1))).toMatchObject({ code: 'CHANGE_UNSAFE', tolerance });
    expect(world.handOverCount).toBe(0);
    expect(await world.ask(2, remove(1, true))).toMatchObject({ voters: [2, 3], tolerance });
    expect(world.handOverCount).toBe(1);
  });

  it('LS2: waits while a voter that stays is recovering, but may remove that one', async () => {
    await begin(5);
    world.recovering.add(3);
    expect(await world.ask(2, remove(5), 500)).toMatchObject(saying('node 3 is recovering'));
    expect(await world.ask(2, remove(3))).toMatchObject({ voters: [1, 2, 4, 5] });
  });

  it('is not made twice when two operators ask for different ones at once', async () => {
    await begin(4);
    const both = [3, 4].map((id) => world.members.get(id - 2)!.change(remove(id), 15_000));
    const kinds = (await world.end(Promise.all(both))).map(({ kind }) => kind);
    expect(kinds.sort()).toEqual(['done', 'rejected']);
    expect(world.configuration(1).voters).toHaveLength(3);
  });

  it('does not add a node again that was removed while it should catch up', async () => {
    await begin(3);
    const request = { kind: 'add', address: 'new:1', birthId: 'new', asLearner: false } as const;
    const adding = world.members.get(2)!.change(request, 25_000);
    await world.cluster.clock.advance(500);
    expect(await world.ask(3, remove(4), 2_000)).toMatchObject({ kind: 'done', learners: [] });
    expect(await world.end(adding)).toMatchObject(saying('node 4 was removed'));
  });
});

describe('a leader', () => {
  it('refuses a question that it does not know, and goes on', async () => {
    await begin(3);
    const requests = ['null', '{"kind":"paint","id":1}', '{"kind":"add"}'];
    for (const text of [
      '{',
      'null',
      ...requests.map((request) => `{"kind":"step","leftMs":9,"wish":${request}}`),
    ]) {
      let answer = '';
      await world.rpc.get(1)!.serve(Buffer.from(`\x02${text}`), (bytes) => {
        answer = Buffer.from(bytes).toString();
      });
      expect(answer).toContain('does not know this request');
    }
  });

  it('LS1: that is cut off reports no request as fulfilled', async () => {
    await begin(3);
    world.cluster.network.isolate(1, [2, 3]);
    expect(await world.ask(1, { kind: 'lead', id: 1 }, 500)).toMatchObject({ kind: 'unfinished' });
  });

  it('does not try to hand over to a dead node', async () => {
    await begin(3);
    world.cluster.crash(3);
    expect(await world.ask(2, { kind: 'lead', id: 3 })).toMatchObject(saying('3 is unreachable'));
    expect(world.handOverCount).toBe(0);
    expect(await world.ask(1, { kind: 'resign', id: 1 })).toMatchObject({ leaderId: 2 });
  });
});

describe('the members', () => {
  it('count as behind while their disk hangs', async () => {
    await begin(3, false);
    world.details.set(3, { isDiskHung: true });
    const { tolerance, members } = await world.end(world.members.get(1)!.describe());
    expect([tolerance, members[2]]).toMatchObject([0, { state: 'behind', isDiskHung: true }]);
  });

  it('are described also without a majority', async () => {
    await begin(5, false);
    for (const id of [1, 4, 5]) world.cluster.crash(id);
    world.recovering.add(3);
    const { tolerance, members } = await world.end(world.members.get(2)!.describe());
    expect(tolerance).toBe(-2);
    expect(members.slice(0, 3).map(({ state }) => state)).toEqual([
      'unreachable',
      'well',
      'recovering',
    ]);
  });
});
