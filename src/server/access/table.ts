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
  readonly isOpen: boolean;
}

const closed = (needs: Rule['needs']): Rule => ({ needs, isOpen: false });
const open = (needs: Permission): Rule => ({ needs, isOpen: true });
const PROBE = closed('probe');

function rulesOf(endpoints: Readonly<Record<string, Endpoint>>): Readonly<Record<string, Rule>> {
  return Object.fromEntries(
    Object.entries(endpoints).map(([name, { needs, isOpen = false }]) => [name, { needs, isOpen }]),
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
  '/jobs',
  '/job',
  '/targets',
  '/target',
  '/alerts',
  '/topics',
  '/webhooks',
  '/cluster',
  '/settings',
  '/audit',
  '/access',
  '/login',
] as const;

export const RULES: Readonly<Record<string, Rule>> = {
  ...rulesOf(ENDPOINTS),

  ...Object.fromEntries(CONSOLE_PAGES.map((path) => [`GET ${path}`, closed('nothing')])),
  'GET /assets/{name}': closed('nothing'),

  'GET /api/dtmsvr/version': open('txn:query'),
  'GET /api/dtmsvr/newGid': open('txn:query'),
  'GET /api/dtmsvr/query': open('txn:query'),
  'POST /api/dtmsvr/prepare': open('txn:write'),
  'POST /api/dtmsvr/submit': open('txn:write'),
  'POST /api/dtmsvr/abort': open('txn:write'),
  'POST /api/dtmsvr/registerBranch': open('txn:write'),
  'POST /api/dtmsvr/registerXaBranch': open('txn:write'),
  'POST /api/dtmsvr/registerTccBranch': open('txn:write'),
  'POST /api/dtmsvr/prepareWorkflow': open('txn:write'),
  'POST /api/dtmsvr/startWorkflow': open('txn:write'),
  'POST /api/dtmsvr/checkpointWorkflow': open('txn:write'),
  'POST /api/dtmsvr/signalWorkflow': open('txn:write'),
  // A workflow's result and errors are payloads, which only its own clients may read.
  'GET /api/dtmsvr/queryWorkflow': open('txn:write'),
  'GET /api/dtmsvr/all': open('txn:read'),
  'GET /api/dtmsvr/scanKV': open('txn:read'),
  'GET /api/dtmsvr/queryKV': open('txn:read'),
  'POST /api/dtmsvr/forceStop': open('txn:operate'),
  'POST /api/dtmsvr/resetNextCronTime': open('txn:operate'),
  'GET /api/dtmsvr/resetCronTime': open('txn:operate'),
  'GET /api/dtmsvr/subscribe': open('topic:write'),
  'GET /api/dtmsvr/unsubscribe': open('topic:write'),
  'DELETE /api/dtmsvr/topic/{name}': open('topic:write'),

  'POST /api/json-rpc': open('txn:write'),
  'JSON-RPC newGid': open('txn:write'),
  'JSON-RPC prepare': open('txn:write'),
  'JSON-RPC submit': open('txn:write'),
  'JSON-RPC abort': open('txn:write'),
  'JSON-RPC registerBranch': open('txn:write'),

  'gRPC /dtmgimp.Dtm/NewGid': open('txn:query'),
  'gRPC /dtmgimp.Dtm/Prepare': open('txn:write'),
  'gRPC /dtmgimp.Dtm/Submit': open('txn:write'),
  'gRPC /dtmgimp.Dtm/Abort': open('txn:write'),
  'gRPC /dtmgimp.Dtm/RegisterBranch': open('txn:write'),
  'gRPC /dtmgimp.Dtm/PrepareWorkflow': open('txn:write'),
  'gRPC /dtmgimp.Dtm/Subscribe': open('topic:write'),
  'gRPC /dtmgimp.Dtm/Unsubscribe': open('topic:write'),
  'gRPC /dtmgimp.Dtm/DeleteTopic': open('topic:write'),
  'gRPC /grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': open('status:read'),
  'gRPC /grpc.health.v1.Health/Check': PROBE,
  'gRPC /grpc.health.v1.Health/Watch': PROBE,

  'GET /metrics': open('status:read'),
  'GET /api/metrics': open('status:read'),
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
