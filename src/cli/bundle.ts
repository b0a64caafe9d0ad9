// Collects a debug bundle as a .tar.gz. Its manifest lists the parts that were unavailable.
//
// Invariant: it has no payloads and no responses of services, whatever the caller's role.

import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { createTar } from 'nanotar';
import type { ResponseOf } from '../contract/index.ts';
import type { Cluster } from './cluster.ts';
import { Failure } from './failure.ts';

type Reports = ResponseOf<'POST /v1/debug/reports'>;

interface Contents {
  readonly files: Map<string, string>;
  readonly missing: { readonly part: string; readonly problem: string }[];
}

const TAR_RECORD_BYTES = 10_240;
const ALL = { limit: 1_000 };

/** @throws Failure if it is interrupted */
export async function bundleOf(cluster: Cluster, reports: Reports) {
  const now = new Date();
  const contents: Contents = { files: new Map(), missing: [] };
  addNodes(contents, reports);
  await addCluster(contents, cluster);
  const { files, missing } = contents;
  const nodes = reports.nodes.flatMap(({ nodeId, answer }) =>
    answer === null ? [] : { nodeId, version: answer.version },
  );
  const manifest = {
    format: 1,
    time: now.toISOString(),
    endpoints: cluster.endpoints,
    nodes,
    missing,
    files: [...files].map(([name, text]) => ({
      name,
      bytes: Buffer.byteLength(text),
      sha256: createHash('sha256').update(text).digest('hex'),
    })),
  };
  const entries = [['manifest.json', json(manifest)] as const, ...files].map(([name, data]) => ({
    name: `assent-debug/${name}`,
    data,
  }));
  const attrs = { mode: '600', uid: 0, gid: 0, mtime: now.getTime() };
  // nanotar only pads to a whole record, which can leave out the zero blocks that end an archive.
  const archive = gzipSync(
    Buffer.concat([createTar(entries, { attrs }), Buffer.alloc(TAR_RECORD_BYTES)]),
  );
  return { archive, nodeIds: nodes.map(({ nodeId }) => nodeId), missing };
}

function addNodes({ files, missing }: Contents, { nodes }: Reports): void {
  for (const { nodeId, answer, problem } of nodes) {
    // Prevents path traversal: a node's response never chooses where a file is unpacked.
    const folder = `node-${Number.parseInt(String(nodeId), 10)}`;
    if (answer === null) {
      missing.push({ part: folder, problem: problem ?? '' });
      continue;
    }
    for (const part of ['status', 'health', 'settings', 'process', 'disk'] as const)
      if (answer[part] !== null) files.set(`${folder}/${part}.json`, json(answer[part]));
    files.set(`${folder}/log.jsonl`, answer.lines.map((line) => `${line}\n`).join(''));
    if (answer.metrics !== null) files.set(`${folder}/metrics.txt`, answer.metrics);
    if (answer.profile !== null) files.set(`${folder}/cpu.cpuprofile`, answer.profile);
    missing.push(...answer.missing.map((one) => ({ ...one, part: `${folder}/${one.part}` })));
  }
}

async function addCluster({ files, missing }: Contents, cluster: Cluster): Promise<void> {
  const requests = {
    members: cluster.call('GET /v1/members', {}),
    overview: cluster.call('GET /v1/overview', {}),
    stuck: cluster.call('GET /v1/stuck', ALL).then(withoutResponses),
    targets: cluster.call('GET /v1/targets', ALL),
    alerts: cluster.call('GET /v1/alerts', ALL),
    jobs: cluster.call('GET /v1/jobs', {}),
    webhooks: cluster.call('GET /v1/webhooks', {}).then(withoutPaths),
    'archive-and-backups': cluster.call('GET /v1/backup/status', {}),
  };
  await Promise.allSettled(Object.values(requests));
  for (const [name, pending] of Object.entries(requests)) {
    try {
      files.set(`cluster/${name}.json`, json(await pending));
    } catch (error) {
      if (!(error instanceof Failure) || error.exit === 'interrupted') throw error;
      missing.push({ part: `cluster/${name}`, problem: error.message });
    }
  }
}

/** Drops the fields that only admins get: services' responses and code locations. */
function withoutResponses(stuck: ResponseOf<'GET /v1/stuck'>): ResponseOf<'GET /v1/stuck'> {
  return {
    ...stuck,
    groups: stuck.groups.map((group) => ({ ...group, answer: null, thrownAt: undefined })),
  };
}

/** Drops the path of each webhook URL, because it may hold a secret, and bundles get shared. */
function withoutPaths({ webhooks }: ResponseOf<'GET /v1/webhooks'>) {
  return { webhooks: webhooks.map((hook) => ({ ...hook, url: hook.url.split('/', 3).join('/') })) };
}

function json(value: unknown): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}
