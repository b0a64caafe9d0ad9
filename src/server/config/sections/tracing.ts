// The settings of tracing.

import { choice, flag, fraction, live, secret, text } from '../values.ts';

export const TRACING_SECTIONS = {
  tracing: {
    endpoint: secret(
      text(
        '',
        'The URL to which spans are sent, such as `http://collector:4318/v1/traces`. If it is empty, [tracing](operations/tracing.md) is off.',
      ),
    ),
    protocol: choice(
      ['http/protobuf', 'http/json'],
      'http/protobuf',
      'The form of OTLP that the collector gets.',
    ),
    headers: secret(
      text(
        '',
        'Headers for the collector, as `name=value,name=value`. Values may be percent-encoded.',
      ),
    ),
    resourceAttributes: text(
      '',
      'What all spans of this node say about it, in the same form: `service.name=payments,region=west`.',
    ),
    sampleRatio: live(
      fraction(
        1,
        'The share of new transactions that are recorded, of those for which no client decides.',
      ),
    ),
    followClients: live(
      flag(
        true,
        'Whether the `traceparent` of a client decides if its transaction is recorded. Otherwise `tracing.sampleRatio` holds for all.',
      ),
    ),
  },
} as const;
