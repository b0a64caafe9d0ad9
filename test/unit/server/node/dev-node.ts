// A node as `--dev` runs it, in this process, and a worker for it. They end with the test.

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { type AssentClient, createClient, type Workflow } from '../../../../src/client/index.ts';
import { type Config, loadConfig } from '../../../../src/server/config/index.ts';
import { devDefaults, prepareDevData } from '../../../../src/server/node/dev.ts';
import { Node } from '../../../../src/server/node/node.ts';
import { localReplicas } from '../../../../src/server/node/replica.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { listeningOn, SMALL_LOG, withDefaults } from '../../../support/node-settings.ts';
import { RecordingLog } from '../fakes.ts';

export function nodeWith(config: Config, skipsTime: boolean): Node {
  const fatals: Error[] = [];
  const node = new Node({
    config,
    skipsTime,
    logger: new RecordingLog(() => 1),
    fatal: (error) => void fatals.push(error),
    removed: () => undefined,
    replicas: localReplicas,
    version: 'v0',
  });
  onTestFinished(async () => {
    await node.stop();
    expect(fatals).toEqual([]);
  });
  return node;
}

export async function startDevNode(skipsTime: boolean, more: Record<string, string> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'assent-dev-node-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const ports = await freePorts(3);
  const own = {
    'node.dataDir': join(folder, 'data'),
    ...SMALL_LOG,
    ...listeningOn(ports),
    ...more,
  };
  const flags = new Map(Object.entries(withDefaults(own)));
  const defaults = devDefaults({ skipsTime });
  const { config } = loadConfig({ file: undefined, environment: {}, flags, defaults });
  await prepareDevData(config, { skipsTime });
  const node = nodeWith(config, skipsTime);
  await node.start();
  await expect.poll(() => node.isReady).toBe(true);
  const url = `http://127.0.0.1:${ports[0]}`;
  /** A GET, or with a body a POST. */
  const ask = async (path: string, json?: unknown) => {
    const post = { method: 'POST', headers: { 'content-type': 'application/json' } };
    const init = json === undefined ? {} : { ...post, body: JSON.stringify(json) };
    const response = await fetch(url + path, init);
    const body = (await response.json().catch(() => ({}))) as Record<string, unknown>;
    return { status: response.status, header: response.headers.get('assent-code'), body };
  };
  return { node, config, folder, url, ask, client: createClient({ endpoints: [url] }) };
}

/** Returns its URL. */
export async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export async function startWorker(client: AssentClient, workflows: readonly Workflow[]) {
  const callback = await serve((request, response) => {
    void worker
      .serveCallback(request.url ?? '')
      .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  });
  const worker = client.worker({ callback, workflows, onError: () => undefined });
  onTestFinished(() => worker.halt());
  return worker;
}
