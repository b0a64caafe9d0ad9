// The settings of tracing.

import { choice, flag, fraction, live, ms, secret, text } from '../values.ts';

export const TRACING_SECTIONS = {
  tracing: {
    endpoint: secret(
      text(
        '',
        'The URL to which spans are sent, such as `http://collector:4318/v1/traces`. If empty, [tracing](reference/tracing.md) is off.',
      ),
    ),
    protocol: choice(['http/protobuf', 'http/json'], 'http/protobuf', 'The OTLP encoding.'),
    compression: choice(['none', 'gzip'], 'none', 'The compression of the requests.'),
    timeoutMs: ms(10_000, 100, 300_000, 'Timeout of one request to the collector.'),
    authoritiesFile: text(
      '',
      "The CA certificates that verify the collector, in PEM. If empty, Node's are used.",
    ),
    certificatesFile: text('', 'The client certificate chain for the collector, in PEM.'),
    privateKeyFile: text('', 'Its private key, in PEM.'),
    headers: secret(
      text(
        '',
        'Headers for the collector, as `name=value,name=value`. Values may be percent-encoded.',
      ),
    ),
    resourceAttributes: text(
      '',
      "Resource attributes of this node's spans, in the same form: `service.name=payments,region=west`.",
    ),
    sampleRatio: live(
      fraction(
        1,
        'The fraction of new transactions that are sampled when the client makes no sampling decision.',
      ),
    ),
    followClients: live(
      flag(
        true,
        "Parent-based sampling: whether a client's `traceparent` decides if its transaction is sampled. Otherwise `tracing.sampleRatio` applies to all.",
      ),
    ),
  },
} as const;
