// What every route needs, in every protocol. A route that is not in this table is refused to everybody.

import type { EndpointName } from '../../contract/index.ts';
import type { Permission } from '../../engine/machine/index.ts';

export interface Rule {
  /**
   * `credentials`: any that are valid. `nothing`: everybody may ask, within the address lists and the rate limits.
   * `probe`: not even these count, because a refused probe gets a healthy node restarted.
   */
  readonly needs: Permission | 'credentials' | 'nothing' | 'probe';
  /** It needs no credentials unless security.profile is strict. */
  readonly isOpen: boolean;
}

const closed = (needs: Rule['needs']): Rule => ({ needs, isOpen: false });
const open = (needs: Permission): Rule => ({ needs, isOpen: true });
const PROBE = closed('probe');

const V1: Readonly<Record<EndpointName, Rule> & Record<string, Rule>> = {
  'GET /v1/login': closed('nothing'),
  'POST /v1/login/oidc': closed('nothing'),
  'POST /v1/login/oidc/finish': closed('nothing'),
  'POST /v1/login': closed('credentials'),
  'POST /v1/logout': closed('credentials'),
  'GET /v1/whoami': closed('credentials'),
  'GET /v1/logins': closed('security:admin'),
  'POST /v1/logins/{id}/revoke': closed('security:admin'),
  'GET /v1/tokens': closed('security:admin'),
  'POST /v1/tokens': closed('security:admin'),
  'POST /v1/tokens/{name}/rotate': closed('security:admin'),
  'POST /v1/tokens/{name}/revoke': closed('security:admin'),

  'GET /v1/alerts': closed('txn:read'),
  'GET /v1/targets': closed('txn:read'),
  'GET /v1/targets/{target}': closed('txn:read'),
  'POST /v1/targets/{target}/pause': closed('txn:operate'),
  'POST /v1/targets/{target}/resume': closed('txn:operate'),
  'POST /v1/targets/{target}/limits': closed('txn:operate'),

  'GET /v1/webhooks': closed('txn:read'),
  'POST /v1/webhooks': closed('security:admin'),
  'POST /v1/webhooks/{name}/rotate': closed('security:admin'),
  'DELETE /v1/webhooks/{name}': closed('security:admin'),
  'POST /v1/webhooks/{name}/test': closed('txn:operate'),
  'GET /v1/webhooks/{name}/dead-letters': closed('txn:read'),
  'POST /v1/webhooks/{name}/redeliver': closed('txn:operate'),
  'POST /v1/webhooks/{name}/discard': closed('txn:operate'),

  'GET /v1/certificates': closed('status:read'),
  'POST /v1/certificates/reload': closed('cluster:operate'),

  'GET /v1/log/levels': closed('txn:read'),
  'POST /v1/log/levels': closed('settings:write'),
  'POST /v1/log/levels/reset': closed('settings:write'),
  // Like the audit log, the lines say who has asked from where.
  'GET /v1/log/lines': closed('audit:read'),
  'POST /v1/debug/reports': closed('cluster:operate'),

  'GET /v1/audit': closed('audit:read'),
  'GET /v1/egress': closed('status:read'),
  'GET /v1/settings': closed('status:read'),
  'GET /v1/settings/history': closed('status:read'),
  'POST /v1/settings': closed('settings:write'),
  'POST /v1/settings/rollback': closed('settings:write'),

  'GET /v1/node': open('status:read'),
  'GET /v1/members': open('status:read'),
  'POST /v1/members': closed('cluster:admin'),
  'POST /v1/members/{id}/replace': closed('cluster:admin'),
  'POST /v1/members/{id}/promote': closed('cluster:admin'),
  'POST /v1/members/{id}/demote': closed('cluster:admin'),
  'POST /v1/members/{id}/address': closed('cluster:admin'),
  'DELETE /v1/members/{id}': closed('cluster:admin'),
  'POST /v1/raft/transfer-leader': closed('cluster:operate'),
  'POST /v1/upgrade/finalize': closed('cluster:admin'),

  'GET /v1/transactions/{gid}/repairs': closed('txn:read'),
  'POST /v1/transactions/{gid}/retry': closed('txn:operate'),
  'POST /v1/transactions/{gid}/abort': closed('txn:operate'),
  'POST /v1/transactions/{gid}/discard': closed('cluster:admin'),
  'POST /v1/transactions/{gid}/force-stop': closed('txn:operate'),
  // A new URL is sent the payload, and a dry run tells whether a guess of it is right.
  'POST /v1/transactions/{gid}/edit-branch': closed('payload:read'),
  'POST /v1/transactions/{gid}/resolve-branch': closed('txn:operate'),
  'POST /v1/transactions/{gid}/add-branch': closed('cluster:admin'),
  'POST /v1/transactions/{gid}/reverse': closed('cluster:admin'),
  'POST /v1/transactions/{gid}/release': closed('cluster:admin'),
  'POST /v1/jobs': closed('txn:operate'),
  'GET /v1/jobs': closed('txn:read'),
  'GET /v1/jobs/{id}': closed('txn:read'),
  'GET /v1/jobs/{id}/failures': closed('txn:read'),
  'POST /v1/jobs/{id}/stop': closed('txn:operate'),

  'GET /v1/transactions': closed('txn:read'),
  'GET /v1/transactions/{gid}': closed('txn:read'),
  'GET /v1/transactions/{gid}/explanation': closed('txn:read'),
  'GET /v1/stuck': closed('txn:read'),
  'GET /v1/overview': closed('txn:read'),
  'GET /v1/events': closed('txn:read'),
  'GET /v1/topics': closed('txn:read'),
  'GET /v1/topics/{name}': closed('txn:read'),
  'POST /v1/topics/{name}/subscribe': closed('topic:write'),
  'POST /v1/topics/{name}/unsubscribe': closed('topic:write'),
  'DELETE /v1/topics/{name}': closed('topic:write'),
  'GET /v1/openapi.json': closed('status:read'),

  'GET /v1/backup': closed('backup:read'),
  'GET /v1/backup/status': closed('status:read'),
  'GET /v1/quarantine': closed('cluster:admin'),
  'POST /v1/quarantine/submit': closed('cluster:admin'),
  'POST /v1/quarantine/abort': closed('cluster:admin'),
  'POST /v1/quarantine/release': closed('cluster:admin'),
};

/** The addresses of the web console. Its files hold no data, and a browser needs them in order to log in. */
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
  ...V1,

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
