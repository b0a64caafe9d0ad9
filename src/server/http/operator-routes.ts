// Health probes and metrics. They are served from memory, exempt from load shedding, and not
// counted in the API's metrics.

import type { FastifyInstance, FastifyReply } from 'fastify';
import { type Check, checksText, type Health } from '../metrics/health.ts';
import type { Metrics } from '../metrics/index.ts';
import type { NodeStatusSource } from '../metrics/status-source.ts';
import { jsonText } from './json-text.ts';

export interface OperatorRoutesOptions {
  readonly health: Health;
  readonly metrics: Metrics;
  readonly status: NodeStatusSource;
}

function sendJson(reply: FastifyReply, status: number, value: unknown): void {
  const type = 'application/json; charset=utf-8';
  void reply.code(status).header('content-type', type).send(jsonText(value));
}

function sendText(reply: FastifyReply, status: number, text: string): void {
  void reply.code(status).header('content-type', 'text/plain; charset=utf-8').send(text);
}

export function registerOperatorRoutes(app: FastifyInstance, options: OperatorRoutesOptions): void {
  const pong = '{"msg":"pong"}';
  app.all('/api/ping', (_request, reply) => {
    void reply.header('content-type', 'application/json; charset=utf-8').send(pong);
  });
  // Articles about dtm point people here. Like /livez, it only shows that the node responds.
  app.get('/api/health', (_request, reply) => sendJson(reply, 200, { result: 'success' }));
  registerMonitoringRoutes(app, options);
}

/** These are also served on the monitoring port. */
export function registerMonitoringRoutes(
  app: FastifyInstance,
  options: OperatorRoutesOptions,
): void {
  const { health, metrics, status } = options;
  for (const path of ['/api/metrics', '/metrics']) {
    app.get(path, async (_request, reply) =>
      reply.header('content-type', metrics.registry.contentType).send(await metrics.text()),
    );
  }
  // Load balancers may ask with HEAD.
  const withHead = { exposeHeadRoute: true };
  app.get('/livez', withHead, (_request, reply) => sendText(reply, 200, 'ok'));
  app.get('/startupz', (_request, reply) =>
    sendJson(reply, health.started() ? 200 : 503, status.startup()),
  );
  for (const path of ['/readyz', '/healthz']) {
    app.get<{ Querystring: { verbose?: string } }>(path, withHead, (request, reply) => {
      const checks: readonly Check[] = health.readiness();
      const ready = checks.every(({ ok }) => ok);
      const verbose = !ready || request.query.verbose !== undefined;
      sendText(reply, ready ? 200 : 503, verbose ? checksText(checks) : 'ok');
    });
  }
}
