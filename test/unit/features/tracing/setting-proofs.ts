// The proofs that the settings of tracing reach their places. One node shows them all.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { expect, onTestFinished } from 'vitest';
import { startCluster, until } from '../../server/real-nodes.ts';
import { exporterWith, MUTUAL_TLS, pemFile } from './collectors.ts';
import { OtlpReceiver } from './otlp-receiver.ts';

let trial: Promise<OtlpReceiver> | undefined;

async function run(): Promise<OtlpReceiver> {
  const receiver = new OtlpReceiver();
  const cluster = await startCluster([1], {
    'tracing.endpoint': await receiver.start(),
    'tracing.protocol': 'http/json',
    'tracing.headers': 'x-key=a%20b',
    'tracing.resourceAttributes': 'service.name=payments',
  });
  try {
    const { node, config } = await cluster.leader();
    const prepare = async (gid: string, values: Record<string, unknown>, headers = {}) => {
      node.settings.adopt(values);
      const url = `http://127.0.0.1:${config.listen.httpPort}/api/dtmsvr/prepare`;
      const answer = await fetch(url, {
        method: 'POST',
        headers,
        body: JSON.stringify({ gid, trans_type: 'tcc' }),
      });
      expect(await answer.text()).toContain('SUCCESS');
    };
    const unsampled = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-00` };
    await prepare('never', { 'tracing.sampleRatio': 0 });
    await prepare('followed', {}, unsampled);
    await prepare('overruled', { 'tracing.followClients': false }, unsampled);
    await prepare('last', {});
    await until(async () => receiver.spansOf('last').length > 0);
    return receiver;
  } finally {
    await cluster.close();
    await receiver.stop();
  }
}

function seen(look: (receiver: OtlpReceiver) => void) {
  return {
    shows: async () => {
      trial ??= run();
      look(await trial);
    },
  };
}

/** It demands a client certificate and gzip, and never answers at /silent. */
async function strictCollector(): Promise<Record<string, string>> {
  const [ca, cert, key] = ['authority', 'server', 'server-key'].map((name) =>
    readFileSync(pemFile(name)),
  );
  const server = createServer({ ca, cert, key, requestCert: true }, (request, response) => {
    if (request.url === '/silent') return;
    void buffer(request).then((body) => {
      const isGzip = request.headers['content-encoding'] === 'gzip';
      response.writeHead(isGzip && gunzipSync(body).includes('one') ? 200 : 415).end();
    });
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { ...MUTUAL_TLS, 'tracing.compression': 'gzip', 'tracing.endpoint': endpoint };
}

const NEEDED = {
  shows: async (path: string) => {
    const flags = await strictCollector();
    const others = Object.entries(flags).filter(([name]) => name !== path);
    expect((await exporterWith(flags)()).kind).toBe('accepted');
    expect((await exporterWith(Object.fromEntries(others))()).kind).not.toBe('accepted');
  },
};

export const PROOFS = {
  'tracing.compression': NEEDED,
  'tracing.authoritiesFile': NEEDED,
  'tracing.certificatesFile': NEEDED,
  'tracing.privateKeyFile': NEEDED,
  'tracing.timeoutMs': {
    shows: async (path: string) => {
      const flags = await strictCollector();
      const silent = { 'tracing.endpoint': `${flags['tracing.endpoint']!}/silent`, [path]: '123' };
      expect(JSON.stringify(await exporterWith({ ...flags, ...silent })())).toMatch(/123 ?ms/);
    },
  },
  'tracing.endpoint': seen(({ requests }) => expect(requests).not.toEqual([])),
  'tracing.protocol': seen(({ requests }) =>
    expect(requests[0]?.headers['content-type']).toBe('application/json'),
  ),
  'tracing.headers': seen(({ requests }) => expect(requests[0]?.headers['x-key']).toBe('a b')),
  'tracing.resourceAttributes': seen(({ requests }) =>
    expect(requests[0]?.body).toContain('payments'),
  ),
  'tracing.sampleRatio': seen((receiver) => expect(receiver.spansOf('never')).toEqual([])),
  'tracing.followClients': seen((receiver) => {
    expect(receiver.spansOf('followed')).toEqual([]);
    expect(receiver.spansOf('overruled')).not.toEqual([]);
  }),
};
