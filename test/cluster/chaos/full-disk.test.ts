// Real processes on disks that fill up (P1, P8; src/engine/DESIGN.md §Storage).

import { once } from 'node:events';
import { rmSync, statfsSync, writeFileSync } from 'node:fs';
import type { Server, ServerResponse } from 'node:http';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { until } from '../../support/local-cluster.ts';
import { canMount, SMALL_FILES } from './lib/storage-cluster.ts';
import {
  closeAfterEach,
  closers,
  expectSameEverywhere,
  makeCluster,
} from './lib/storage-fixture.ts';

closeAfterEach();

/** A participant that answers when it is told to. */
class HeldParticipant {
  readonly #server: Server;
  #held: ServerResponse[] = [];
  #open = false;

  private constructor(server: Server) {
    this.#server = server;
  }

  static async start(): Promise<HeldParticipant> {
    const server = createServer();
    const participant = new HeldParticipant(server);
    server.on('request', (request, response: ServerResponse) => {
      request.resume();
      if (participant.#open) response.end('{"dtm_result":"SUCCESS"}');
      else participant.#held.push(response);
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    closers.push(async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    });
    return participant;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get heldCount(): number {
    return this.#held.length;
  }

  release(): void {
    this.#open = true;
    for (const response of this.#held.splice(0)) response.end('{"dtm_result":"SUCCESS"}');
  }
}

/** Fills the disk under `data`, to the last page if nothing is to be left. */
function fillDisk(data: string, leaveBytes = 0): string {
  const path = join(data, 'filler');
  for (let size = 1024 * 1024; size >= 4096; size /= 4) {
    try {
      for (;;) {
        const { bavail, bsize } = statfsSync(data);
        if (leaveBytes > 0 && bavail * bsize < leaveBytes + size) break;
        writeFileSync(path, Buffer.alloc(size), { flag: 'a' });
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  }
  return path;
}

const mountable = canMount();

describe.skipIf(!mountable)('a full disk', () => {
  it('of one follower stops neither the others nor, once there is space, its own recovery', async () => {
    const cluster = await makeCluster(3);
    for (const { id } of cluster.nodes) cluster.mountSmallDisk(id, 48);
    await cluster.startAll();
    const leader = await cluster.leaderId();
    const [victim = 0] = await cluster.followers();
    await cluster.push(leader, 100);
    const filler = fillDisk(cluster.data(victim));
    // Through the segments that the follower has ahead, and beyond.
    await cluster.push(leader, 1200, { payloadBytes: 4000 });
    const supervised = cluster.supervised(victim);
    await until('the full node has ended', 30_000, () =>
      Promise.resolve(supervised.exits.length > 0 ? true : undefined),
    );
    await cluster.push(leader, 50);
    rmSync(filler);
    await cluster.ready(victim);
    await cluster.caughtUp(victim);
    expect(new Set(supervised.exits)).toEqual(new Set([75]));
    await cluster.push(victim, 20);
    await expectSameEverywhere(cluster);
  });

  it('of the leader makes it hand over to the node that has room', async () => {
    const cluster = await makeCluster(3);
    for (const { id } of cluster.nodes) cluster.mountSmallDisk(id, 24);
    await cluster.startAll();
    const leader = await cluster.leaderId();
    const [alsoFull = 0, roomy = 0] = await cluster.followers();
    await cluster.push(leader, 20);
    const { term = 0 } = await cluster.view(leader);
    const filler = fillDisk(cluster.data(alsoFull), 2 * 1024 * 1024);
    fillDisk(cluster.data(leader), 2 * 1024 * 1024);
    await until('the node with room leads', 30_000, async () =>
      (await cluster.view(roomy)).role === 'leader' ? true : undefined,
    );
    expect((await cluster.view(roomy)).term).toBe(term + 1);
    await until('new work is refused while a majority has no room', 30_000, async () => {
      const { text } = await cluster.submit(roomy, { gid: cluster.freshGid('probe'), wait: true });
      return text.includes('NO_SPACE') ? true : undefined;
    });
    rmSync(filler);
    await cluster.push(leader, 20);
    await expectSameEverywhere(cluster);
  });

  it('of every node closes admission, lets running work end, and loses nothing', async () => {
    const cluster = await makeCluster(3);
    for (const { id } of cluster.nodes) cluster.mountSmallDisk(id, 24);
    await cluster.startAll();
    const participant = await HeldParticipant.start();
    const leader = await cluster.leaderId();
    await cluster.push(leader, 50);
    const step = { action: `${participant.url}/action`, compensate: `${participant.url}/undo` };
    const running = Array.from({ length: 20 }, () => cluster.freshGid('running'));
    for (const gid of running) {
      expect((await cluster.submit(leader, { gid, steps: [step, step] })).status).toBe(200);
    }
    await until('the calls are in flight', 30_000, () =>
      Promise.resolve(participant.heldCount === running.length ? true : undefined),
    );
    // Below the floor first, as disks fill up; and to the brim once the nodes have seen it.
    for (const { id } of cluster.nodes) fillDisk(cluster.data(id), 2 * 1024 * 1024);
    for (const { id } of cluster.nodes) {
      await until(`node ${id} closes admission`, 30_000, async () =>
        (await cluster.view(id)).admissionOpen === false ? true : undefined,
      );
    }
    const fillers = cluster.nodes.map(({ id }) => fillDisk(cluster.data(id)));
    const refused = cluster.freshGid('refused');
    for (const { id } of cluster.nodes) {
      const answer = await cluster.submit(id, { gid: refused });
      expect(answer.status).toBe(503);
      expect(answer.text).toContain('NO_SPACE');
      expect(answer.text).not.toMatch(/FAILURE|ONGOING/);
    }
    participant.release();
    for (const gid of running) {
      await until(`${gid} ends`, 30_000, async () => {
        const { transaction } = (await cluster.query(leader, gid)) as {
          transaction: { status: string };
        };
        return transaction.status === 'succeed' ? true : undefined;
      });
    }
    for (const { id } of cluster.nodes) expect(cluster.supervised(id).exits).toEqual([]);
    for (const filler of fillers) rmSync(filler);
    await until('work is admitted again', 30_000, async () =>
      (await cluster.submit(leader, { gid: refused, wait: true })).status === 200
        ? true
        : undefined,
    );
    await expectSameEverywhere(cluster);
  });

  it('that the log itself has filled, on every node, is emptied without a person', async () => {
    const cluster = await makeCluster(
      3,
      SMALL_FILES.replace('trailingEntries: 100', 'trailingEntries: 100000'),
    );
    for (const { id } of cluster.nodes) cluster.mountSmallDisk(id, 64);
    await cluster.startAll();
    await cluster.push(await cluster.leaderId(), 200, { payloadBytes: 30_000 });
    for (const { id } of cluster.nodes) {
      await cluster.caughtUp(id);
      await cluster.flushed(id);
    }
    for (const { id } of cluster.nodes) fillDisk(cluster.data(id), 3 * 1024 * 1024);
    for (const { id } of cluster.nodes) {
      await until(`node ${id} has made room`, 30_000, async () => {
        const { firstIndex = 0, admissionOpen } = await cluster.view(id);
        return firstIndex > 1 && admissionOpen === true ? true : undefined;
      });
    }
    await cluster.push(await cluster.leaderId(), 20);
    for (const { id } of cluster.nodes) expect(cluster.supervised(id).exits).toEqual([]);
    await expectSameEverywhere(cluster);
  });

  it('that a node meets with work in flight, killed and full, gives everything back', async () => {
    const cluster = await makeCluster(3);
    for (const { id } of cluster.nodes) cluster.mountSmallDisk(id, 24);
    await cluster.startAll();
    await cluster.push(await cluster.leaderId(), 200, { payloadBytes: 2000 });
    const fillers = cluster.nodes.map(({ id }) => fillDisk(cluster.data(id)));
    await cluster.endAll('SIGKILL');
    const supervised = cluster.nodes.map(({ id }) => cluster.start(id));
    // Each comes up, or asks to be started again; none gives up.
    await until('every node has tried', 30_000, async () => {
      for (const [i, { id }] of cluster.nodes.entries()) {
        const tried = (supervised[i]?.exits.length ?? 0) > 0;
        if (!tried && (await cluster.get(id, '/startupz')).status !== 200) return undefined;
      }
      return true;
    });
    for (const { exits } of supervised) expect(exits.every((code) => code === 75)).toBe(true);
    for (const filler of fillers) rmSync(filler);
    await cluster.allReady();
    await cluster.push(await cluster.leaderId(), 20);
    await expectSameEverywhere(cluster);
  });
});
