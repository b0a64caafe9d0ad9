// The nodes, and what happens to their processes and data directories. The network between them is
// reliable, because other levels test consensus.

import {
  bootstrapCluster,
  type DataDeps,
  openBackup,
  openDirectorySource,
  Recovery,
  type Source,
} from '../../../src/engine/backup/index.ts';
import { formatDirectory } from '../../../src/engine/log/index.ts';
import { COPY_MARKER, setMarker } from '../../../src/engine/replica/markers.ts';
import { transactionDefaults } from '../../../src/server/dtm/input-defaults.ts';
import { singleNodeIdentity } from '../../../src/server/node/in-memory/single-node.ts';
import type { ReceivedResponse, SentRequest } from '../../../src/testing/messages.ts';
import { SEGMENT_BYTES, type Settings, settingsOf } from '../../../src/testing/settings.ts';
import type { SimNetwork } from '../sim-network.ts';
import { SimTransport } from '../sim-transport.ts';
import { Disk, Node, type NodeDeps, type Send } from './node.ts';
import type { World } from './world.ts';

const BACKUP_PATH = '/backup';

/** Long intervals keep idle time cheap. */
function simulatedSettings(world: World): Settings {
  const settings = settingsOf({
    'raft.electionTimeoutMs': 4_000,
    'raft.heartbeatIntervalMs': 1_000,
    'store.flushIntervalMs': 20_000,
    'transactions.retryIntervalMsMax': 10_000,
  });
  const vacuumMs = world.has('erasure') ? 60_000 : undefined;
  return { ...settings, replica: { ...settings.replica, outageConfirmationMs: 5_000, vacuumMs } };
}

export class Cluster {
  readonly #deps: NodeDeps;
  readonly #transports = new Map<number, SimTransport>();
  readonly #nodes = new Map<number, Node>();

  constructor(world: World, send: Send) {
    this.#deps = { world, send, settings: simulatedSettings(world) };
  }

  async format(nodeCount: number): Promise<void> {
    const voters = Array.from({ length: nodeCount }, (_, at) => ({
      nodeId: at + 1,
      birthId: `birth-${at}`,
      address: `127.0.0.1:${at + 1}`,
    }));
    const disks: Disk[] = [];
    for (const { nodeId, birthId } of voters) {
      const disk = new Disk(this.#deps.world);
      const identity = { ...singleNodeIdentity('first'), nodeId, birthId, voters };
      await formatDirectory(disk.files, this.#directory, identity, { segmentBytes: SEGMENT_BYTES });
      disks.push(disk);
    }
    await this.#startAll(disks);
  }

  serve(request: SentRequest): Promise<ReceivedResponse> {
    return this.#leader.serve(request);
  }

  get alertQuietMs(): number {
    return this.#deps.settings.config.alerts.quietMs;
  }

  node(nodeId: number): Node {
    return this.#nodes.get(nodeId)!;
  }

  /** Returns the function that starts the node again. */
  kill(nodeId: number): () => Promise<void> {
    const disk = this.node(nodeId).kill();
    return () => this.#start(nodeId, disk);
  }

  async killLeader(downMs: number): Promise<void> {
    const restart = this.kill(this.#leader.process.nodeId);
    await this.#deps.world.sleep(downMs);
    await restart();
    await this.#untilServing();
  }

  /** False: there is no other node, or it did not take over. */
  async transferLeadership(): Promise<boolean> {
    const isTransferred =
      this.#nodes.size > 1 && (await this.#leader.replica!.transferLeadership(1_000));
    await this.#untilServing();
    return isTransferred;
  }

  /** Lets what has ended expire. The nodes are frozen meanwhile, so that the day costs nothing. */
  async outlastRetention(): Promise<void> {
    const { world, settings } = this.#deps;
    const { purgeIntervalMs } = settings.config.retention;
    const finishedMs = transactionDefaults(settings.config).retentionMs;
    world.note('cluster.day');
    world.deadlineMs += finishedMs;
    for (const { process } of this.#nodes.values()) process.pause();
    await world.sleep(finishedMs);
    for (const { process } of this.#nodes.values()) process.resume();
    await this.#untilServing();
    await world.sleep(purgeIntervalMs);
  }

  /** Returns a disk with the backup file. */
  async backUp(): Promise<Disk> {
    const read = await new Recovery(this.#leader.replica!).backup();
    if (read.kind !== 'value') throw new Error(`no backup: ${read.message}`);
    const disk = new Disk(this.#deps.world);
    const file = await disk.files.open(BACKUP_PATH, 'create');
    for await (const piece of read.value.pieces) await file.writeAt(await file.size(), piece);
    await read.value.close();
    return disk;
  }

  killAll(): readonly Disk[] {
    return [...this.#nodes.values()].map((node) => node.kill());
  }

  async restore(backup: Disk): Promise<void> {
    await this.#bootstrap(await openBackup(backup.files, BACKUP_PATH));
  }

  async recover(survivor: Disk): Promise<void> {
    await this.#bootstrap(await openDirectorySource(this.#dataOf(survivor), this.#directory));
  }

  /** Starts the nodes as if they had noticed that their directories are on other disks. */
  async startOnCopies(disks: readonly Disk[]): Promise<void> {
    for (const { files } of disks) await setMarker(files, this.#directory, COPY_MARKER);
    await this.#startAll(disks);
  }

  get #directory(): string {
    return this.#deps.settings.replica.directory;
  }

  /** Any node, while there is no leader. */
  get #leader(): Node {
    const nodes = [...this.#nodes.values()];
    return nodes.find(({ replica }) => replica?.raft.leadership().isLeader) ?? nodes[0]!;
  }

  #dataOf({ files, opener }: Disk): DataDeps {
    return { files, opener, store: this.#deps.settings.replica.store };
  }

  async #bootstrap(source: Source): Promise<void> {
    const disk = new Disk(this.#deps.world);
    const identity = singleNodeIdentity(`${source.clusterId}-next`);
    const target = { directory: this.#directory, identity, segmentBytes: SEGMENT_BYTES };
    await bootstrapCluster(this.#dataOf(disk), source, target);
    await source.close();
    await this.#startAll([disk]);
  }

  async #startAll(disks: readonly Disk[]): Promise<void> {
    this.#nodes.clear();
    await Promise.all(disks.map((disk, at) => this.#start(at + 1, disk)));
    await this.#untilServing();
  }

  async #untilServing(): Promise<void> {
    for (;;) {
      const read = await this.#leader.replica!.coordinator.readNewest(() => Promise.resolve());
      await this.#deps.world.sleep(100);
      if (read.kind === 'value') return;
    }
  }

  #start(nodeId: number, disk: Disk): Promise<void> {
    const node = new Node(this.#deps, nodeId, disk);
    const isUp = (id: number): boolean => this.#nodes.get(id)?.process.alive === true;
    const network: Partial<SimNetwork> = {
      send: (_from, to, _lane, deliver) => {
        if (node.process.alive) this.#nodes.get(to)?.process.afterTrue(1, deliver);
      },
      wouldRefuse: (_from, to) => !isUp(to),
      latencyMs: () => 1,
      connectionToken: (_from, to) => () => isUp(to),
    };
    const peers = {
      network: network as SimNetwork,
      damageProbability: 0,
      peer: (id: number) => (isUp(id) ? this.#transports.get(id) : undefined),
      sent: () => undefined,
      received: () => undefined,
    };
    const transport = new SimTransport(peers, node.process, this.#deps.world.random.split('peers'));
    this.#nodes.set(nodeId, node);
    this.#transports.set(nodeId, transport);
    return node.start(() => ({ transport, forward: transport }));
  }
}
