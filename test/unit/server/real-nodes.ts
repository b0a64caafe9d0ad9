// Whole nodes in this process: the composition that `assent-node` runs, on real sockets and files.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { format } from '../../../src/server/cluster/format.ts';
import type { Config } from '../../../src/server/config/index.ts';
import { Node } from '../../../src/server/node/node.ts';
import { localReplicas } from '../../../src/server/node/replica.ts';
import { freePorts } from '../../support/free-ports.ts';
import {
  CHOSEN_TIMEOUTS,
  listeningOn,
  SMALL_LOG,
  withDefaults,
} from '../../support/node-settings.ts';
import { type V1, v1At } from '../../support/v1.ts';
import { configWith, RecordingLog } from './fakes.ts';

type Flags = Readonly<Record<string, string>>;

export interface RealNode {
  readonly flags: Flags;
  /** Resolves when it has stopped because it was removed. */
  readonly removed: Promise<void>;
  readonly id: number;
  readonly config: Config;
  readonly node: Node;
  readonly logger: RecordingLog;
  readonly fatals: Error[];
  /** The value of a metric, labels included in its name as Prometheus prints them. */
  readonly metric: (name: string) => Promise<number | undefined>;
  readonly get: (path: string) => Promise<{ readonly status: number; readonly text: string }>;
  readonly v1: V1;
  readonly submit: (body: object) => Promise<{ readonly status: number; readonly text: string }>;
}

export interface RealCluster {
  readonly nodes: readonly RealNode[];
  readonly leader: () => Promise<RealNode>;
  /** Starts a node on an empty directory, or with the ports and the directory of `former`. Resolves when it waits or runs. */
  readonly startAnother: (flags: Flags, former?: RealNode) => Promise<RealNode>;
  readonly close: () => Promise<void>;
}

const PAUSE_MS = 5;

/** Waits until `condition` holds; the time only bounds a failure. */
export async function until(condition: () => Promise<boolean>, limitMs = 30_000): Promise<void> {
  const untilMs = performance.now() + limitMs;
  while (!(await condition())) {
    if (performance.now() > untilMs)
      throw new Error(`not within ${limitMs} ms: ${condition.toString()}`);
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

async function reply(response: Response) {
  return { status: response.status, text: await response.text() };
}

function realNode(own: Flags): RealNode {
  const flags = withDefaults({ ...CHOSEN_TIMEOUTS, ...SMALL_LOG, ...own });
  const config = configWith(flags);
  const logger = new RecordingLog((): number => node.nodeId);
  const fatals: Error[] = [];
  const fatal = (error: Error): void => void fatals.push(error);
  const base = `http://${config.listen.host}:${config.listen.httpPort}`;
  const get = async (path: string) => reply(await fetch(base + path));
  let removed = (): void => undefined;
  const stopped = new Promise<void>((resolve) => {
    removed = () => resolve(node.stop());
  });
  // Whoever uses `fatal` expects the process to end; here the test looks at `fatals` instead.
  const node = new Node({
    config,
    logger,
    fatal,
    removed,
    replicas: localReplicas,
    version: 'v0',
  });
  return {
    get id() {
      return node.nodeId;
    },
    flags,
    removed: stopped,
    config,
    node,
    logger,
    fatals,
    get,
    v1: v1At(base),
    metric: async (name) => {
      const { text } = await get('/api/metrics');
      const line = text.split('\n').find((one) => one.startsWith(`${name} `));
      return line === undefined ? undefined : Number(line.slice(name.length + 1));
    },
    submit: async (body) =>
      reply(
        await fetch(`${base}/api/dtmsvr/submit`, { method: 'POST', body: JSON.stringify(body) }),
      ),
  };
}

/** `flags` apply to every node. Resolves when all of them are ready. */
export async function startCluster(
  ids: readonly number[],
  flags: Readonly<Record<string, string>> = {},
): Promise<RealCluster> {
  const directory = mkdtempSync(join(tmpdir(), 'assent-nodes-'));
  const ports = await freePorts(3 * ids.length);
  const voters = ids.map((nodeId) => ({ nodeId, birthId: `birth-${nodeId}` }));
  const peerPort = (position: number): number => ports[3 * position + 2] ?? 0;
  const peerHost = flags['listen.peerHost'] ?? '127.0.0.1';
  const peers = ids.map((id, position) => `${id}=${peerHost}:${peerPort(position)}`).join(',');
  const nodes = ids.map((id, position) =>
    realNode({
      'node.id': String(id),
      'node.dataDir': join(directory, String(id)),
      'cluster.peers': peers,
      ...listeningOn(ports.slice(3 * position)),
      ...flags,
    }),
  );
  for (const { config } of nodes) {
    await format(config, { clusterId: 'c', voters });
  }
  await Promise.all(nodes.map(({ node }) => node.start()));
  const isReady = async () =>
    (await Promise.all(nodes.map(({ get }) => get('/readyz')))).every(
      ({ status }) => status === 200,
    );
  await until(isReady);
  return {
    nodes,
    leader: async () => {
      let leader: RealNode | undefined;
      await until(async () => {
        const roles = await Promise.all(
          nodes.map((node) => node.metric('assent_raft_is_leader').catch(() => undefined)),
        );
        leader = nodes[roles.indexOf(1)];
        return leader !== undefined;
      });
      if (leader === undefined) throw new Error('no node leads');
      return leader;
    },
    startAnother: async (more, former) => {
      const own = await freePorts(3);
      const another = realNode({
        'node.dataDir': join(directory, `at-${String(own[0])}`),
        ...listeningOn(own),
        ...flags,
        ...former?.flags,
        ...more,
      });
      nodes.push(another);
      let hasEnded = false;
      const started = another.node.start().finally(() => {
        hasEnded = true;
      });
      const waits = () => another.logger.records.some(({ message }) => message.endsWith('waits'));
      await Promise.race([started, until(async () => hasEnded || waits())]);
      return another;
    },
    close: async () => {
      await Promise.all(nodes.map(({ node }) => node.stop()));
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
