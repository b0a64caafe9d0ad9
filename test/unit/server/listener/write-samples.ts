// A valid request for every route that writes, with the requests that must precede it.

import type { EndpointName } from '../../../../src/contract/index.ts';

export type Body = Readonly<Record<string, unknown>>;
/** The route as the access table names it, and its fields. */
export type Request = readonly [route: string, body: Body];

/** `id` is new for each sample, and `data` is a JSON text whose size the seed has chosen. */
export interface Sample {
  readonly id: string;
  readonly data: string;
  /** A service that responds ONGOING to every call. */
  readonly url: string;
}

/** The last request is the one under test. */
type Scene = (sample: Sample) => readonly Request[];

const post = (name: string, body: Body): Request => [`POST /api/dtmsvr/${name}`, body];
const v1 = (name: EndpointName, body: Body = {}): Request => [name, body];
const reason = 'a test';

export const saga = ({ id, data, url }: Sample): Body => ({
  gid: id,
  trans_type: 'saga',
  steps: [{ action: url, compensate: url }],
  payloads: [data],
});
const message = (sample: Sample): Body => ({
  ...saga(sample),
  trans_type: 'msg',
  steps: [{ action: sample.url }],
  query_prepared: sample.url,
});
const bare = ({ id }: Sample, type: string): Body => ({ gid: id, trans_type: type });
const workflow = ({ id, data, url }: Sample): Body => ({
  gid: id,
  trans_type: 'workflow',
  query_prepared: url,
  custom_data: JSON.stringify({ name: 'order', data: Buffer.from(data).toString('base64') }),
});
const started = (sample: Sample): Request =>
  post('startWorkflow', { ...workflow(sample), run: 'run-1', events: [] });
const REFUSED_RUN = [{ type: 'fail', reason: 'refused: no' }, { type: 'suspend' }];
const approval = { name: 'approval', data: 'true' };

const registration =
  (route: string): Scene =>
  (sample) => [
    post('prepare', bare(sample, 'tcc')),
    post(route, {
      ...bare(sample, 'tcc'),
      branch_id: '01',
      confirm: sample.url,
      cancel: sample.url,
      data: sample.data,
    }),
  ];

const submitOf =
  (bodyOf: (sample: Sample) => Body, more: Body = {}): Scene =>
  (sample) => [post('prepare', bodyOf(sample)), post('submit', { ...bodyOf(sample), ...more })];

/** The requests that follow the one that has created their transaction. */
export const LATER_REQUESTS: Readonly<Record<string, Scene>> = {
  'the submit of a TCC': submitOf((sample) => bare(sample, 'tcc')),
  'the waiting submit of a TCC': submitOf((sample) => bare(sample, 'tcc'), { wait_result: true }),
  'the submit of an XA': submitOf((sample) => bare(sample, 'xa')),
  'the submit of a message': submitOf(message),
  'the end of a dtm workflow': (sample) => [
    post('prepareWorkflow', workflow(sample)),
    post('submit', { ...bare(sample, 'workflow'), req_extra: { status: 'succeed' } }),
  ],
  'the resumption of a dtm workflow': (sample) => [
    post('prepareWorkflow', workflow(sample)),
    post('prepareWorkflow', workflow(sample)),
  ],
  'an abort': (sample) => [post('prepare', message(sample)), post('abort', bare(sample, 'msg'))],
  ...Object.fromEntries(
    ['registerBranch', 'registerTccBranch', 'registerXaBranch'].map((name) => [
      name,
      registration(name),
    ]),
  ),
  'the abort of a workflow': (sample) => [started(sample), post('abort', bare(sample, 'workflow'))],
  'a checkpoint': (sample) => [
    started(sample),
    post('checkpointWorkflow', { gid: sample.id, run: 'run-1', seq: 2, known: 0, events: [] }),
  ],
  'a signal': (sample) => [
    started(sample),
    post('signalWorkflow', { gid: sample.id, ...approval }),
  ],
  'a signal-with-start of a running workflow': (sample) => [
    started(sample),
    post('signalWithStartWorkflow', { ...workflow(sample), signal: approval }),
  ],
  'a cancellation': (sample) => [started(sample), post('tryCancelWorkflow', { gid: sample.id })],
};

const ofSaga =
  (name: string, fields: (sample: Sample) => Body = () => ({})): Scene =>
  (sample) => [post('submit', saga(sample)), [name, { gid: sample.id, ...fields(sample) }]];
const subscribed = ({ id, url }: Sample): Request => [
  'GET /api/dtmsvr/subscribe',
  { topic: id, url },
];
const hook = ({ id, url }: Sample): Request =>
  v1('POST /v1/webhooks', { name: id, url, gidPrefix: 'none' });
const token = ({ id }: Sample): Request => v1('POST /v1/tokens', { name: id, role: 'viewer' });
const schedule = (sample: Sample): Request => {
  const { gid: id, ...transaction } = saga({ ...sample, data: '{}' });
  return v1('POST /v1/schedules/{id}', { id, cron: '0 0 29 2 *', transaction });
};
const target = ({ id }: Sample): Body => ({ target: `http://${id}.invalid:80`, force: true });
const step = { branchId: '01', op: 'action', reason };
const after =
  (first: (sample: Sample) => Request, name: EndpointName, field: string, more: Body = {}): Scene =>
  (sample) => [first(sample), v1(name, { [field]: sample.id, ...more })];
const hookRemoved = (sample: Sample): Request =>
  v1('DELETE /v1/webhooks/{name}', { name: sample.id });

export const OTHER_WRITES: readonly Scene[] = [
  (sample) => [post('submit', saga(sample))],
  (sample) => [post('submit', { ...saga(sample), wait_result: true })],
  (sample) => [post('prepare', message(sample))],
  (sample) => [
    post('prepareStart', {
      gid: `${sample.id}.attempt`,
      query_prepared: sample.url,
      start: { route: 'submit', body: saga(sample) },
    }),
  ],
  (sample) => [post('prepareWorkflow', workflow(sample))],
  (sample) => [started(sample)],
  (sample) => [post('signalWithStartWorkflow', { ...workflow(sample), signal: approval })],
  ({ id }) => [
    post('reportPayments', { provider: 'bank', events: [{ id, result: 'success', type: 'paid' }] }),
  ],
  ofSaga('POST /api/dtmsvr/forceStop'),
  ofSaga('POST /api/dtmsvr/resetNextCronTime'),
  (sample) => [
    ...['a', 'b'].map((end) => post('prepare', message({ ...sample, id: sample.id + end }))),
    ['GET /api/dtmsvr/resetCronTime', { timeout: 1, limit: 2 }],
  ],
  (sample) => [subscribed(sample)],
  (sample) => [subscribed(sample), ['GET /api/dtmsvr/unsubscribe', subscribed(sample)[1]]],
  (sample) => [subscribed(sample), ['DELETE /api/dtmsvr/topic/{name}', { name: sample.id }]],
  ({ id, url }) => [v1('POST /v1/topics/{name}/subscribe', { name: id, url })],
  (sample) =>
    after(subscribed, 'POST /v1/topics/{name}/unsubscribe', 'name', { url: sample.url })(sample),
  after(subscribed, 'DELETE /v1/topics/{name}', 'name'),
  (sample) => [token(sample)],
  after(token, 'POST /v1/tokens/{name}/rotate', 'name'),
  after(token, 'POST /v1/tokens/{name}/revoke', 'name'),
  (sample) => [hook(sample)],
  after(hook, 'POST /v1/webhooks/{name}', 'name', { attemptsMax: 3 }),
  after(hook, 'POST /v1/webhooks/{name}/pause', 'name'),
  after(hook, 'POST /v1/webhooks/{name}/resume', 'name'),
  after(hook, 'POST /v1/webhooks/{name}/rotate', 'name'),
  (sample) => [hook(sample), hookRemoved(sample)],
  (sample) => [schedule(sample)],
  after(schedule, 'POST /v1/schedules/{id}/pause', 'id'),
  after(schedule, 'POST /v1/schedules/{id}/resume', 'id'),
  after(schedule, 'POST /v1/schedules/{id}/acknowledge', 'id'),
  after(schedule, 'POST /v1/schedules/{id}/trigger', 'id'),
  after(schedule, 'POST /v1/schedules/{id}/backfill', 'id', {
    fromMs: Date.UTC(2024, 1, 28),
    toMs: Date.UTC(2024, 2, 1),
  }),
  after(schedule, 'POST /v1/schedules/{id}/delete', 'id'),
  (sample) => [
    post('submit', saga(sample)),
    v1('POST /v1/jobs', { action: 'retry', gidPrefix: sample.id }),
  ],
  ofSaga('POST /v1/transactions/{gid}/retry'),
  ofSaga('POST /v1/transactions/{gid}/abort'),
  ofSaga('POST /v1/transactions/{gid}/force-stop'),
  ofSaga('POST /v1/transactions/{gid}/edit-branch', ({ url }) => ({ ...step, url: `${url}/new` })),
  ofSaga('POST /v1/transactions/{gid}/edit-headers', () => ({ headers: { 'x-a': 'b' }, reason })),
  ofSaga('POST /v1/transactions/{gid}/resolve-branch', () => step),
  (sample) => [
    started(sample),
    v1('POST /v1/transactions/{gid}/signal', { gid: sample.id, name: 'approval' }),
  ],
  (sample) => [
    post('startWorkflow', { ...workflow(sample), run: 'run-1', events: REFUSED_RUN }),
    v1('POST /v1/transactions/{gid}/restart', { gid: sample.id, reason }),
  ],
  ({ id }) => [v1('POST /v1/pauses', { gid: id })],
  ({ id }) => [v1('POST /v1/pauses', { gid: id }), v1('POST /v1/pauses/resume', { gid: id })],
  ({ id }) => [v1('POST /v1/settings', { values: { 'archive.keptHeaders': id } })],
  ({ id }) => [
    v1('POST /v1/settings', { values: { 'archive.keptHeaders': id } }),
    v1('POST /v1/settings/rollback', { version: 0 }),
  ],
  (sample) => [v1('POST /v1/targets/{target}/pause', target(sample))],
  (sample) => [
    v1('POST /v1/targets/{target}/pause', target(sample)),
    v1('POST /v1/targets/{target}/resume', { target: target(sample)['target'] }),
  ],
  (sample) => [v1('POST /v1/targets/{target}/limits', { ...target(sample), concurrency: 1 })],
  ({ id, url }) => [
    v1('POST /v1/migration/topics', {
      name: id,
      subscribers: [{ url, remark: '' }],
      keepOthers: true,
    }),
  ],
  // The unknown gids make the response long. They are too long to be looked up.
  (sample) => [
    post('prepare', message(sample)),
    post('forceStop', { gid: sample.id }),
    v1('POST /v1/erasures', {
      gids: [sample.id, ...Array.from({ length: 66 }, (_, at) => String(at).padStart(1_024, 'é'))],
      force: true,
    }),
  ],
];

/** The routes without a sample, by the reason. RW1 holds for them too, because it is the pipeline's. */
export const NOT_SAMPLED: Readonly<Record<string, RegExp>> = {
  'it writes nothing':
    /newGid$|^POST \/api\/json-rpc$|\/(lookup|test|reports)$|^(ANY|HEAD) |^gRPC \/grpc\./i,
  'it changes only the memory of a node': /\/v1\/(log\/levels|certificates\/reload)/,
  "it changes only the leader's memory": /\/(poll|answer)Queue$/,
  'it needs more nodes': /\/v1\/(members|membership|raft\/transfer-leader|upgrade\/finalize)\b/,
  'it needs a restored cluster': /\/v1\/quarantine\/|\{gid\}\/(add-branch|reverse|release)$/,
  'it needs a login': /\/v1\/(login|logout|logins)\b/,
  'it needs a dtm to migrate from': /\/v1\/migration\/(phase|id|router|transactions)$/,
  'it needs damage, dead letters, a listed problem, a running job or a kept key':
    /\/(discard|redeliver)$|(\{gid\}|problems)\/acknowledge$|\/jobs\/\{id\}\/stop$|\{key\}\/release$/,
};
