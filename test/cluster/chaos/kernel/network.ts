// A network namespace for each node, and a router between them that can drop packets without a word.
//
// The router is the namespace of this process, where the clients and the bank are. It must be one that
// was made for the run (run.ts). So no address, route or rule of the machine is touched.

import { writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { run } from './commands.ts';

export const ROUTER_ADDRESS = '10.77.0.1';

export interface Host {
  readonly address: string;
  /** Runs the command that follows it on this host. */
  readonly launcher: readonly string[];
}

const ip = (words: string, ...more: string[]) => run('ip', ...words.split(' '), ...more);

export class Network {
  readonly #namespaces: string[] = [];

  /** Fails unless the kernel has all that is needed. */
  static async create(): Promise<Network> {
    if (Object.keys(networkInterfaces()).length > 0) {
      throw new Error('this process has no network namespace of its own');
    }
    await ip('link set lo up');
    await ip(`address add ${ROUTER_ADDRESS}/32 dev lo`);
    writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
    await ip('link add trial type veth');
    await ip('link delete trial');
    const network = new Network();
    const heal = await network.drop([{ from: '10.77.0.2', to: '10.77.0.3', port: 1 }]);
    await heal();
    return network;
  }

  async addHost(directory: string): Promise<Host> {
    const file = join(directory, 'network');
    writeFileSync(file, '');
    await run('unshare', `--net=${file}`, 'true');
    const number = this.#namespaces.push(file);
    const [link, gateway, address] = [`host${number}`, `10.77.${number}.1`, `10.77.${number}.2`];
    await ip(`link add ${link} up type veth peer name eth0 netns`, file);
    await ip(`address add ${gateway}/24 dev ${link}`);
    const launcher = ['nsenter', `--net=${file}`];
    const inside = `ip link set lo up; ip link set eth0 up
      ip address add ${address}/24 dev eth0; ip route add default via ${gateway}`;
    await run(...launcher, 'sh', '-ec', inside);
    return { address, launcher };
  }

  /** Drops the packets on these ways, or only those to one port. The result lets them pass again. */
  async drop(
    ways: readonly { readonly from: string; readonly to: string; readonly port?: number }[],
  ): Promise<() => Promise<void>> {
    const change = async (verb: string): Promise<void> => {
      const rules = ways.map(({ from, to, port }) => {
        const only = port === undefined ? '' : `ipproto tcp dport ${port}`;
        return `rule ${verb} from ${from} to ${to} ${only} blackhole`;
      });
      await run('sh', '-c', 'echo "$1" | ip -batch -', 'sh', rules.join('\n'));
    };
    await change('add');
    return () => change('delete');
  }

  async destroy(): Promise<void> {
    for (const file of this.#namespaces.splice(0)) await run('umount', '--lazy', file);
  }
}
