// The permission that each route requires, in every protocol. A route that is missing here is
// denied to all. The rules of /v1 come from its endpoint definitions (src/contract).

import { DEV_ENDPOINTS, ENDPOINTS, type Endpoint, type Permission } from '../../contract/index.ts';

export interface Rule {
  /**
   * `probe` marks a health check. It bypasses IP address lists and rate limits, because a rejected
   * probe would get a healthy node restarted.
   */
  readonly needs: Endpoint['needs'] | 'probe';
  /** Whether the route needs no credentials unless security.profile is strict. */
  readonly allowsAnonymous: boolean;
}

const requires = (needs: Rule['needs']): Rule => ({ needs, allowsAnonymous: false });
const anonymousOr = (needs: Permission): Rule => ({ needs, allowsAnonymous: true });
const PROBE = requires('probe');

function rulesOf(endpoints: Readonly<Record<string, Endpoint>>): Readonly<Record<string, Rule>> {
  return Object.fromEntries(
    Object.entries(endpoints).map(([name, { needs, allowsAnonymous = false }]) => [
      name,
      { needs, allowsAnonymous },
    ]),
  );
}

/** The rules of the routes that only a node with --time-skipping has. */
export const DEV_RULES = rulesOf(DEV_ENDPOINTS);

/** The console's paths. Its files hold no data, and a browser needs them to log in. */
export const CONSOLE_PAGES = [
  '/',
  '/transactions',
  '/transaction',
  '/stuck',
  '/pauses',
  '/jobs',
  '/job',
  '/targets',
  '/target',
  '/alerts',
  '/topics',
  '/webhooks',
  '/schedules',
  '/schedule',
  '/queues',
  '/keys',
  '/cluster',
  '/settings',
  '/audit',
  '/access',
  '/login',
] as const;

export const RULES: Readonly<Record<string, Rule>> = {
  ...rulesOf(ENDPOINTS),

  ...Object.fromEntries(CONSOLE_PAGES.map((path) => [`GET ${path}`, requires('nothing')])),
  'GET /assets/{name}': requires('nothing'),

  'GET /api/dtmsvr/version': anonymousOr('txn:query'),
  'GET /api/dtmsvr/newGid': anonymousOr('txn:query'),
  'GET /api/dtmsvr/query': anonymousOr('txn:query'),
  'POST /api/dtmsvr/prepare': anonymousOr('txn:write'),
  'POST /api/dtmsvr/prepareStart': anonymousOr('txn:write'),
  'POST /api/dtmsvr/submit': anonymousOr('txn:write'),
  'POST /api/dtmsvr/abort': anonymousOr('txn:write'),
  'POST /api/dtmsvr/registerBranch': anonymousOr('txn:write'),
  'POST /api/dtmsvr/registerXaBranch': anonymousOr('txn:write'),
  'POST /api/dtmsvr/registerTccBranch': anonymousOr('txn:write'),
  'POST /api/dtmsvr/prepareWorkflow': anonymousOr('txn:write'),
  'POST /api/dtmsvr/startWorkflow': anonymousOr('txn:write'),
  'POST /api/dtmsvr/checkpointWorkflow': anonymousOr('txn:write'),
  'POST /api/dtmsvr/signalWorkflow': anonymousOr('txn:write'),
  'POST /api/dtmsvr/tryCancelWorkflow': anonymousOr('txn:write'),
  'POST /api/dtmsvr/reportPayments': anonymousOr('txn:write'),
  'POST /api/dtmsvr/signalWithStartWorkflow': anonymousOr('txn:write'),
  'POST /api/dtmsvr/pollQueue': anonymousOr('txn:write'),
  'POST /api/dtmsvr/answerQueue': anonymousOr('txn:write'),
  // A workflow's result, progress and errors are payloads, which only its own clients may read.
  'GET /api/dtmsvr/queryWorkflow': anonymousOr('txn:write'),
  'GET /api/dtmsvr/all': anonymousOr('txn:read'),
  'GET /api/dtmsvr/scanKV': anonymousOr('txn:read'),
  'GET /api/dtmsvr/queryKV': anonymousOr('txn:read'),
  'POST /api/dtmsvr/forceStop': anonymousOr('txn:operate'),
  'POST /api/dtmsvr/resetNextCronTime': anonymousOr('txn:operate'),
  'GET /api/dtmsvr/resetCronTime': anonymousOr('txn:operate'),
  'GET /api/dtmsvr/subscribe': anonymousOr('topic:write'),
  'GET /api/dtmsvr/unsubscribe': anonymousOr('topic:write'),
  'DELETE /api/dtmsvr/topic/{name}': anonymousOr('topic:write'),

  'POST /api/json-rpc': anonymousOr('txn:write'),
  'JSON-RPC newGid': anonymousOr('txn:write'),
  'JSON-RPC prepare': anonymousOr('txn:write'),
  'JSON-RPC submit': anonymousOr('txn:write'),
  'JSON-RPC abort': anonymousOr('txn:write'),
  'JSON-RPC registerBranch': anonymousOr('txn:write'),

  'gRPC /dtmgimp.Dtm/NewGid': anonymousOr('txn:query'),
  'gRPC /dtmgimp.Dtm/Prepare': anonymousOr('txn:write'),
  'gRPC /dtmgimp.Dtm/Submit': anonymousOr('txn:write'),
  'gRPC /dtmgimp.Dtm/Abort': anonymousOr('txn:write'),
  'gRPC /dtmgimp.Dtm/RegisterBranch': anonymousOr('txn:write'),
  'gRPC /dtmgimp.Dtm/PrepareWorkflow': anonymousOr('txn:write'),
  'gRPC /dtmgimp.Dtm/Subscribe': anonymousOr('topic:write'),
  'gRPC /dtmgimp.Dtm/Unsubscribe': anonymousOr('topic:write'),
  'gRPC /dtmgimp.Dtm/DeleteTopic': anonymousOr('topic:write'),
  'gRPC /grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': anonymousOr('status:read'),
  'gRPC /grpc.health.v1.Health/Check': PROBE,
  'gRPC /grpc.health.v1.Health/Watch': PROBE,

  'GET /metrics': anonymousOr('status:read'),
  'GET /api/metrics': anonymousOr('status:read'),
  'ANY /api/ping': PROBE,
  'GET /api/health': PROBE,
  'GET /livez': PROBE,
  'GET /startupz': PROBE,
  'GET /readyz': PROBE,
  'GET /healthz': PROBE,
  'HEAD /livez': PROBE,
  'HEAD /readyz': PROBE,
  'HEAD /healthz': PROBE,
};
