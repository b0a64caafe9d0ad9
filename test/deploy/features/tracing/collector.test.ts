// A node's spans at the OTLP receiver of the OpenTelemetry Collector, which is built with Go.

import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { NO_CALLS, saga } from '../../../cluster/integration/lib/client.ts';
import { freePort } from '../../../support/free-ports.ts';
import { stopProcess } from '../../../support/processes.ts';
import { MUTUAL_TLS, pemFile } from '../../../unit/features/tracing/collectors.ts';
import { startCluster } from '../../../unit/server/real-nodes.ts';
import { tool } from '../../tools.ts';

const folder = mkdtempSync(join(tmpdir(), 'assent-collector-'));
const program = join(folder, 'collector');

beforeAll(async () => {
  const cwd = fileURLToPath(new URL('collector', import.meta.url));
  await promisify(execFile)(tool('go'), ['build', '-buildvcs=false', '-o', program, '.'], { cwd });
}, 900_000);
afterAll(() => rmSync(folder, { recursive: true }));

it.each([
  ['http/protobuf', 'none', 'http'],
  ['http/protobuf', 'gzip', 'https'],
  ['http/json', 'gzip', 'https'],
])(
  'takes the spans of a saga as %s with the compression %s over %s',
  async (protocol, compression, scheme) => {
    const endpoint = `127.0.0.1:${await freePort()}`;
    const tls = {
      cert_file: pemFile('server'),
      key_file: pemFile('server-key'),
      client_ca_file: pemFile('authority'),
    };
    const http = { endpoint, ...(scheme === 'https' && { tls }) };
    const collector = spawn(program, [JSON.stringify({ protocols: { http } })], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    onTestFinished(() => stopProcess(collector));
    const lines: string[] = [];
    createInterface(collector.stdout).on('line', (line) => lines.push(line));
    await expect.poll(() => lines).toEqual(['ready']);
    const cluster = await startCluster([1], {
      ...MUTUAL_TLS,
      'tracing.endpoint': `${scheme}://${endpoint}/v1/traces`,
      'tracing.protocol': protocol,
      'tracing.compression': compression,
      'tracing.resourceAttributes': 'aws:team=pay%20ments',
    });
    onTestFinished(cluster.close);
    const node = cluster.nodes[0]!;
    await node.submit(saga('order-é', [NO_CALLS]));

    for (const name of ['assent.transaction saga', 'POST /api/dtmsvr/submit', 'assent.end'])
      await expect.poll(() => lines.join()).toContain(`"name":"${name}"`);
    expect(lines.join()).toContain('{"key":"aws:team","value":{"stringValue":"pay ments"}}');
    expect(lines.join()).toContain('{"key":"assent.gid","value":{"stringValue":"order-é"}}');
    expect(new Set(lines.join().match(/"traceId":"\w{32}"/g)).size).toBe(1);
    expect(node.logger.records.filter(({ message }) => message.includes('collector'))).toEqual([]);
  },
);
