// Real nodes that a real Prometheus watches. The expressions of the rules are those of production.

import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { Disk } from '../../cluster/chaos/kernel/disk.ts';
import { SMALL_FILES } from '../../cluster/chaos/lib/storage-cluster.ts';
import { freePort } from '../../support/free-ports.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { type V1, v1At } from '../../support/v1.ts';
import { type Prometheus, startPrometheus } from '../monitoring/prometheus.ts';

/** With no waiting time at all, a drill would pass on a figure that only flickers, which raises nothing in production. */
const waitingBriefly = (rules: string): string => rules.replace(/(?<=^ +for: ).*/gm, '5s');

/** The flag with which Node.js runs this code before the program. */
export const prelude = (code: string): string =>
  `--import=data:text/javascript,${encodeURIComponent(code)}`;

/** Linux has one wall clock for all processes, so it is changed where the node reads it. */
export const clockAhead = (seconds: number): string =>
  prelude(`const { now } = Date; Date.now = () => now() + ${seconds * 1_000};`);

export class Site {
  readonly cluster: LocalCluster;
  /** Of node 1. */
  readonly v1: V1;
  #prometheus: Prometheus | undefined;
  #disk: Disk | undefined;
  #gidCount = 0;

  private constructor(cluster: LocalCluster) {
    this.cluster = cluster;
    this.v1 = v1At(cluster.node(1).url);
  }

  /** Nothing runs until `open`, and everything ends with the test. */
  static async create(
    nodes: number,
    settings: Readonly<Record<string, string>> = {},
  ): Promise<Site> {
    const site = new Site(await LocalCluster.create({ nodes, extraConfig: SMALL_FILES }));
    onTestFinished(async () => {
      await site.#prometheus?.stop();
      await site.#disk?.destroy();
      await site.cluster.destroy();
    });
    for (const node of site.cluster.nodes)
      Object.assign(node.settings, settings, { 'listen.monitoringPort': String(await freePort()) });
    return site;
  }

  async open(flags: readonly string[] = []): Promise<void> {
    const { nodes, directory } = this.cluster;
    await Promise.all(nodes.map(({ id }) => this.cluster.start(id, flags)));
    await this.cluster.whole();
    const targets = nodes.map(({ settings }) => `127.0.0.1:${settings['listen.monitoringPort']}`);
    this.#prometheus = await startPrometheus(directory, targets, waitingBriefly);
    // Silence means nothing until the rules have had something to look at.
    await this.shows('count_over_time(assent_cluster:api_requests:rate5m[1m]) > 2');
  }

  data(id: number): string {
    return join(this.cluster.node(id).directory, 'data');
  }

  async disk(): Promise<Disk> {
    this.#disk ??= await Disk.create(this.cluster.directory, 1_024);
    return this.#disk;
  }

  async restart(id: number, flags: readonly string[] = []): Promise<void> {
    await this.cluster.stop(id);
    await this.cluster.start(id, flags);
  }

  async lead(to: number): Promise<void> {
    const leaderId = async () => {
      const { id } = await this.cluster.leader();
      if (id !== to) await this.v1('POST /v1/raft/transfer-leader', { to });
      return id;
    };
    await expect.poll(leaderId).toBe(to);
  }

  /** Sends a new transaction to node 1, and resolves to the text of the answer. */
  async send(route: 'prepare' | 'submit', fields: object): Promise<string> {
    this.#gidCount += 1;
    const body = JSON.stringify({ gid: `g${this.#gidCount}`, ...fields });
    const url = `${this.cluster.node(1).url}/api/dtmsvr/${route}`;
    return (await fetch(url, { method: 'POST', body, signal: AbortSignal.timeout(60_000) })).text();
  }

  /** Adds an entry to the log, and a transaction that stays unfinished and calls nobody. */
  write(): Promise<string> {
    return this.send('prepare', { trans_type: 'tcc', timeout_to_fail: 86_400 });
  }

  saga(action: string, compensate = '', more: object = {}): Promise<string> {
    const steps = [{ action, compensate }];
    return this.send('submit', {
      trans_type: 'saga',
      steps,
      payloads: ['{}'],
      retry_interval: 1,
      ...more,
    });
  }

  async shows(query: string): Promise<void> {
    await expect.poll(() => this.#prometheus!.query(query), { message: query }).not.toEqual([]);
  }

  /** None of the alerts is even pending before `harm`, and all of them fire together after it. */
  async raises(names: readonly string[], harm: () => unknown): Promise<void> {
    const among = async (query: string) => {
      const alerts = await this.#prometheus!.query(query);
      return names.filter((name) => alerts.some((labels) => labels['alertname'] === name));
    };
    await expect.poll(() => among('ALERTS'), { message: 'before the harm' }).toEqual([]);
    await harm();
    await expect.poll(() => among('ALERTS{alertstate="firing"}')).toEqual(names);
  }
}
