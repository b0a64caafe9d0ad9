// Sends one span with the node's own exporter.

import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { otlpCollector } from '../../../../src/features/tracing/otlp.ts';
import type { Delivery } from '../../../../src/features/tracing/span-queue.ts';
import { configWith, testEgress } from '../../server/fakes.ts';

export const pemFile = (name: string): string =>
  fileURLToPath(new URL(`../../../support/fixtures/tls/${name}.pem`, import.meta.url));

export const MUTUAL_TLS = {
  'tracing.authoritiesFile': pemFile('authority'),
  'tracing.certificatesFile': pemFile('client'),
  'tracing.privateKeyFile': pemFile('client-key'),
};

export function exporterWith(flags: Readonly<Record<string, string>>): () => Promise<Delivery> {
  const collector = otlpCollector(configWith(flags).tracing, testEgress(), () => ({}));
  onTestFinished(() => collector.close());
  const ids = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), parentId: undefined };
  return () =>
    collector.send([
      { name: 'one', kind: 'INTERNAL', ...ids, startMs: 1, durationMs: 1, attributes: {} },
    ]);
}
