// The part of a node that speaks with registries, and a web server to point it at. Both end with the test.

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { Discovery } from '../../../../src/features/discovery/discovery.ts';
import { DiscoveryMetrics } from '../../../../src/features/discovery/metrics.ts';
import { Metrics } from '../../../../src/server/metrics/index.ts';
import { Certificates } from '../../../../src/server/tls/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { configWith, RecordingLog, testEgress } from '../../server/fakes.ts';

export function testDiscovery(
  target: string,
  more: Record<string, string> = {},
  clock = new ManualClock(),
  readingClock?: ManualClock,
) {
  const flags = {
    'discovery.driver': 'dtm-driver-gozero',
    'discovery.target': target,
    'discovery.endpoint': 'node1:36790',
    ...more,
  };
  const config = configWith(flags);
  // Certificates must be valid by this clock.
  clock.wallOffsetMs = Date.now();
  const metrics = new Metrics('v0');
  const parts = {
    clock,
    logger: new RecordingLog(),
    metrics,
    egress: testEgress(flags, readingClock),
  };
  const discovery = new Discovery(config, {
    ...parts,
    metrics: new DiscoveryMetrics(metrics.registry),
    certificates: new Certificates(config, parts),
    dockerHost: false,
  });
  onTestFinished(() => discovery.close());
  return { ...parts, discovery };
}

interface Seen {
  readonly method: string | undefined;
  readonly path: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly token: string | undefined;
  readonly body: string;
}

/** It stays silent where `answer` gives nothing, and sends a list in chunks. */
export async function webServer(
  answer: () => string | readonly string[] | undefined,
  responseHeaders: Record<string, string> = {},
) {
  const seen: Seen[] = [];
  const server = createServer((request, response) => {
    void text(request).then(
      (body) => {
        const { method, url: path, headers } = request;
        seen.push({ method, path, headers, token: headers.authorization, body });
        const given = answer();
        if (given === undefined) return;
        if (typeof given === 'string') {
          response.setHeaders(new Map(Object.entries(responseHeaders))).end(given);
          return;
        }
        // Node would join them.
        const chunks = [...given, ''].map((one) => `${one.length.toString(16)}\r\n${one}\r\n`);
        request.socket.end(
          `HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n${chunks.join('')}`,
        );
      },
      () => undefined,
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, seen };
}
