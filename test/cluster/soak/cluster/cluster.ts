// Three nodes as the production checklist has them: TLS, the strict profile, signed calls, an egress policy and
// scheduled backups. They begin on the previous release.

import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { formatNodes } from '../../../support/node-process.ts';
import { together, type Waiter } from '../../chaos/rig/timeouts.ts';
import { Links } from './links.ts';
import { type Leak, SoakNode } from './node.ts';
import { PORTS, type Site } from './site.ts';

export const BACKUPS_KEPT = 3;

export class Cluster {
  readonly nodes: readonly SoakNode[];
  /** After the upgrade it is paused and partitioned, but never restarted, so that its leaks add up. */
  readonly survivor: SoakNode;
  readonly backupDirectory: string;
  readonly #site: Site;
  readonly #waiter: Waiter;
  readonly #links: Links;

  constructor(site: Site, waiter: Waiter, leak: Leak | undefined) {
    this.#site = site;
    this.#waiter = waiter;
    this.#links = new Links(site.programs.links);
    this.nodes = site.hosts.map((host, at) => new SoakNode(site, at + 1, host, leak));
    this.survivor = this.nodes[0]!;
    this.backupDirectory = join(site.directory, 'backups');
  }

  async start(retentionMs: number): Promise<void> {
    const { previous } = this.#site.programs;
    const secret = randomBytes(32).toString('hex');
    mkdirSync(this.backupDirectory);
    for (const node of this.nodes) await this.#configure(node, secret, retentionMs);
    await formatNodes(this.nodes.map(({ id, directory }) => ({ id, directory, main: previous })));
    for (const node of this.nodes) node.start(previous);
    await this.healthy();
  }

  except(...nodes: readonly SoakNode[]): readonly SoakNode[] {
    return this.nodes.filter((node) => !nodes.includes(node));
  }

  leader(among = this.nodes): Promise<SoakNode> {
    const names = among.map(({ name }) => name).join(' or ');
    return this.#waiter.until(`${names} leads`, async () => {
      const views = await Promise.all(among.map((node) => node.v1('GET /v1/node')));
      const newest = Math.max(...views.map(({ term = 0 }) => term));
      return among[views.findIndex(({ role, term }) => role === 'leader' && term === newest)];
    });
  }

  async makeLeader(node: SoakNode): Promise<void> {
    await this.#waiter.until(`leadership is transferred to ${node.name}`, async () => {
      const leader = await this.leader();
      if (leader === node) return true;
      await leader.v1('POST /v1/raft/transfer-leader', { to: node.id });
      return false;
    });
  }

  /** Resolves when every node is ready and has caught up. */
  async healthy(): Promise<void> {
    const leader = await this.leader();
    const { commitIndex = 0 } = await this.#waiter.until('the leader responds', () =>
      leader.v1('GET /v1/node'),
    );
    for (const node of this.nodes) {
      await this.#waiter.until(`${node.name} is ready and has applied ${commitIndex}`, async () => {
        const ready = await fetch(`${node.url}/readyz`);
        const text = await ready.text();
        if (!ready.ok) throw new Error(text);
        return ((await node.v1('GET /v1/node')).appliedIndex ?? 0) >= commitIndex;
      });
    }
  }

  /** Clients and services still reach the node. The result heals the partition. */
  isolate(node: SoakNode): () => void {
    this.#links.isolate(node.id);
    return () => this.#links.isolate(undefined);
  }

  async close(): Promise<void> {
    await together(this.nodes.map((node) => node.kill()));
    await this.#links.close();
  }

  async #configure(node: SoakNode, secret: string, retentionMs: number): Promise<void> {
    const site = this.#site;
    const overrides: string[] = [];
    for (const peer of this.except(node)) {
      overrides.push(
        `${peer.id}=${await this.#links.add(node.id, peer.id, peer.host, PORTS.peer)}`,
      );
    }
    const peers = this.nodes.map(({ id, host }) => `${id}=${host}:${PORTS.peer}`).join();
    const file = (name: string): string => site.path('hosts', node.host, name);
    node.configure({
      cluster: { peers, peerOverrides: overrides.join(), secret },
      tls: { certificatesFile: file('api.pem'), privateKeyFile: file('api-key.pem') },
      peerTls: {
        certificatesFile: file('peer.pem'),
        privateKeyFile: file('peer-key.pem'),
        authoritiesFile: file('authority.pem'),
        requireBinding: true,
      },
      participants: { signingKeysFile: file('signing-keys.json') },
      egress: { allow: site.serviceHost, authoritiesFile: file('authority.pem'), noProxy: '*' },
      retention: { finishedMs: retentionMs },
      backup: { destination: this.backupDirectory, schedule: '* * * * *', keep: BACKUPS_KEPT },
    });
  }
}
