// The machines of a run: those of the cluster, and one to spare for changes of its members.

import { existsSync, mkdirSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { formatNodes } from '../../../support/node-process.ts';
import { Disk } from '../kernel/disk.ts';
import type { Network } from '../kernel/network.ts';
import { Machine } from './machine.ts';
import type { Waiter } from './timeouts.ts';
import { together } from './timeouts.ts';

/** What the kernel allows here. */
export interface Means {
  /** Undefined: all nodes are on loopback. */
  readonly network: Network | undefined;
  /** Undefined: the data are in plain directories. */
  readonly diskMiB: number | undefined;
  /** Stands before the command of every node. */
  readonly launcher: readonly string[];
}

export class Fleet {
  readonly machines: Machine[] = [];
  /** The machines whose nodes are voters. Clients use these. */
  members: readonly Machine[] = [];
  readonly means: Means;
  readonly #waiter: Waiter;

  constructor(means: Means, waiter: Waiter) {
    this.means = means;
    this.#waiter = waiter;
  }

  async found(root: string, nodes: number): Promise<void> {
    const { network, diskMiB } = this.means;
    for (let i = 0; i <= nodes; i += 1) {
      const name = 'ABCDEF'.charAt(i);
      const directory = join(root, `machine-${name}`);
      mkdirSync(directory);
      const { address = '127.0.0.1', launcher = [] } = (await network?.addHost(directory)) ?? {};
      const host = { address, launcher: [...launcher, ...this.means.launcher] };
      const disk = diskMiB === undefined ? undefined : await Disk.create(directory, diskMiB);
      this.machines.push(await Machine.create({ name, directory, host, disk }));
    }
    this.members = this.machines.slice(0, nodes);
    for (const [i, machine] of this.members.entries()) machine.id = i + 1;
    const peers = this.members.map(({ id, peerAddress }) => `${id}=${peerAddress}`).join();
    for (const machine of this.members) machine.configureAmong(peers);
    await formatNodes(this.members);
    for (const machine of this.members) machine.start();
    await this.whole();
  }

  except(...machines: readonly Machine[]): readonly Machine[] {
    return this.members.filter((member) => !machines.includes(member));
  }

  async leader(among = this.members): Promise<Machine> {
    return this.#waiter.until(`one of ${namesOf(among)} leads`, async () => {
      const views = await Promise.all(among.map((machine) => machine.view()));
      const newest = Math.max(...views.map(({ term = 0 }) => term));
      return among[views.findIndex(({ role, term }) => role === 'leader' && term === newest)];
    });
  }

  /** Resolves when every member is ready, has caught up, and knows who the voters are. */
  async whole(): Promise<void> {
    const leader = await this.leader();
    const { commitIndex = 0 } = await this.#waiter.until('the leader answers', () => leader.view());
    const ids = this.members.map(({ id }) => id).sort();
    for (const machine of this.members) {
      await this.#waiter.until(`${machine.name} is well`, async () => {
        const ready = await machine.get('/readyz');
        if (ready.status !== 200) throw new Error(ready.text);
        const view = await machine.view();
        const { appliedIndex = 0, voters = [] } = view;
        if (appliedIndex >= commitIndex && voters.toSorted().join() === ids.join()) return true;
        throw new Error(JSON.stringify(view));
      });
    }
  }

  async destroy({ keepsData }: { readonly keepsData: boolean }): Promise<void> {
    const takeDown = async (machine: Machine): Promise<void> => {
      const { disk, data, directory } = machine;
      // A process that waits for a frozen disk cannot be killed.
      await disk?.thaw();
      await machine.kill();
      if (disk === undefined) return;
      if (keepsData && existsSync(data))
        await cp(data, join(directory, 'data'), { recursive: true });
      await disk.destroy();
    };
    await together(this.machines.map(takeDown));
    await this.means.network?.destroy();
  }
}

export function namesOf(machines: readonly Machine[]): string {
  return machines.map(({ name }) => name).join(', ');
}
