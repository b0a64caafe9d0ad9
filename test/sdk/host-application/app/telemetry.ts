// Sentry, OpenTelemetry and the log. Nothing is exported. It must load before what Sentry instruments.

import { trace } from '@opentelemetry/api';
import { BasicTracerProvider } from '@opentelemetry/sdk-trace-base';
import * as Sentry from '@sentry/node';
import pino from 'pino';

Sentry.init({
  dsn: `${process.env['GATEWAY']?.replace('//', '//key@')}/1`,
  tracesSampleRate: 1,
  transport: () => ({ send: async () => ({}), flush: async () => true }),
});
trace.setGlobalTracerProvider(new BasicTracerProvider());

export const log = pino(pino.destination({ sync: true }));

export function report(error: unknown): void {
  Sentry.captureException(error);
  log.warn({ err: error });
}

export function traced<T>(name: string, work: () => Promise<T>): Promise<T> {
  return trace
    .getTracer('tickets')
    .startActiveSpan(name, (span) => work().finally(() => span.end()));
}

process.on('unhandledRejection', report);
