// The transactions that test/support/fixtures/record-legacy.ts gives to 0.1 and 0.2, and how each must end
// after the migration. Changing their requests needs a new recording.

import type { QueryView } from './client.ts';

/**
 * The recorded URLs need a fixed address. No other test listens on this one. While recording, /hang
 * never responds and /down… responds with 500. Later only /refuse and /down-refuse fail.
 */
export const SERVICE = 'http://127.0.0.26:25260';

export interface Recorded {
  readonly answers: Readonly<Record<string, QueryView>>;
  readonly topics: readonly unknown[];
}

/** A route below /api/dtmsvr, and a body to POST. Without one it is a GET. */
export type Request = readonly [route: string, body?: object];

export interface Case {
  readonly requests: (gid: string) => readonly Request[];
  /** When it was recorded. */
  readonly status: string;
  /** A call was in flight then. */
  readonly hangs?: true;
  /** Its timeout has passed since. */
  readonly expires?: true;
  /** What its client sends after the migration. */
  readonly resume?: (gid: string) => Request;
  /** For unfinished ones: the final status, and the calls after the migration, in order. */
  readonly end?: readonly [status: string, ...calls: string[]];
}

export async function send(url: string, [route, body]: Request): Promise<number> {
  const post = body && { method: 'POST', body: JSON.stringify(body) };
  const method = route.startsWith('topic/') ? 'DELETE' : 'GET';
  const response = await fetch(`${url}/api/dtmsvr/${route}`, { method, ...post });
  await response.text();
  return response.status;
}

const TEN_YEARS_S = 315_360_000;
/** Longer than a recording takes. */
const SHORT = { timeout_to_fail: 100 };
const LONG_TIMEOUTS = { retry_interval: 3_000, request_timeout: 3_000 };

function at(path: string): string {
  return `${SERVICE}/${path}`;
}

function payloadOf(step: number): string {
  return JSON.stringify({ step, text: 'Zürich ✓' });
}

/** `paths`: of the actions, each with that of its compensation after a colon, if not "ok". */
function saga(gid: string, paths: readonly string[], more: object = {}): object {
  const steps = paths.map((path) => {
    const [action = '', compensate = 'ok'] = path.split(':');
    return { action: at(action), compensate: at(compensate) };
  });
  const payloads = paths.map((_, step) => payloadOf(step));
  return { gid, trans_type: 'saga', steps, payloads, ...LONG_TIMEOUTS, ...more };
}

function msg(gid: string, actions: readonly string[], more: object = {}): object {
  const steps = actions.map((action) => ({ action }));
  const payloads = actions.map((_, step) => payloadOf(step));
  const checkBack = { query_prepared: at('ok'), timeout_to_fail: TEN_YEARS_S };
  return { gid, trans_type: 'msg', steps, payloads, ...LONG_TIMEOUTS, ...checkBack, ...more };
}

function branch(gid: string, type: string, id: string, path = 'ok'): Request {
  const urls = type === 'tcc' ? { confirm: at(path), cancel: at(path) } : { url: at(path) };
  return ['registerBranch', { gid, trans_type: type, branch_id: id, data: payloadOf(0), ...urls }];
}

/** Prepares a TCC or XA, and registers a branch for each path. */
function begin(gid: string, type: string, paths: readonly string[], more: object = {}): Request[] {
  return [
    ['prepare', { gid, trans_type: type, timeout_to_fail: TEN_YEARS_S, ...LONG_TIMEOUTS, ...more }],
    ...paths.map((path, index) => branch(gid, type, String(index + 1).padStart(2, '0'), path)),
  ];
}

function bare(route: string, gid: string, type: string, more: object = {}): Request {
  return [route, { gid, trans_type: type, ...more }];
}

function workflow(gid: string, more: object = {}): Request[] {
  const custom_data = JSON.stringify({ name: 'pay', data: btoa('input') });
  const step = { branch_id: '01', op: 'action', status: 'succeed', data: payloadOf(0) };
  const start = { custom_data, query_prepared: at('ok'), retry_interval: TEN_YEARS_S, ...more };
  return [
    bare('prepareWorkflow', gid, 'workflow', start),
    bare('registerBranch', gid, 'workflow', step),
    bare('registerBranch', gid, 'workflow', { ...step, status: 'failed' }),
  ];
}

function endWorkflow(gid: string, req_extra: object): Request {
  return bare('submit', gid, 'workflow', { req_extra });
}

function topic(route: string, name: string, path: string): Request {
  const query = new URLSearchParams({ topic: name, url: at(path), remark: `for ${path}` });
  return [`${route}?${query.toString()}`];
}

const LARGE = { payloads: [JSON.stringify('large ✓'.repeat(3_000)), '{}'] };
const CONCURRENT = { custom_data: JSON.stringify({ concurrent: true, orders: { 2: [0, 1] } }) };

export const CASES: Readonly<Record<string, Case>> = {
  'saga-succeed-ü': {
    requests: (gid) => [['submit', saga(gid, ['ok', 'ok'], { branch_headers: { 'x-a': 'b' } })]],
    status: 'succeed',
  },
  'saga-failed': {
    requests: (gid) => [['submit', saga(gid, ['ok', 'refuse', 'ok'])]],
    status: 'failed',
  },
  'saga-force-stopped': {
    requests: (gid) => [
      ['prepare', saga(gid, ['ok'])],
      ['forceStop', { gid }],
    ],
    status: 'failed',
  },
  'saga-prepared': {
    requests: (gid) => [
      ['prepare', saga(gid, ['ok', 'ok'])],
      // Rejected: other steps.
      ['submit', saga(gid, ['refuse'])],
    ],
    status: 'prepared',
    resume: (gid) => bare('submit', gid, 'saga'),
    end: ['succeed', '01 action', '02 action'],
  },
  'saga-submitted-large': {
    requests: (gid) => [['prepare', saga(gid, ['ok', 'down'], LARGE)], bare('submit', gid, 'saga')],
    status: 'submitted',
    end: ['succeed', '02 action'],
  },
  'saga-concurrent': {
    requests: (gid) => [['submit', saga(gid, ['ok', 'down', 'ok'], CONCURRENT)]],
    status: 'submitted',
    end: ['succeed', '02 action', '03 action'],
  },
  'saga-will-fail': {
    requests: (gid) => [['submit', saga(gid, ['ok', 'down-refuse'])]],
    status: 'submitted',
    end: ['failed', '02 action', '02 compensate', '01 compensate'],
  },
  'saga-aborting': {
    requests: (gid) => [['submit', saga(gid, ['ok', 'ok:down', 'refuse', 'ok'])]],
    status: 'aborting',
    end: ['failed', '02 compensate', '01 compensate'],
  },
  // Step 2 was called, and no record says so.
  'saga-in-flight': {
    requests: (gid) => [['submit', saga(gid, ['ok', 'hang'], SHORT)]],
    status: 'submitted',
    hangs: true,
    expires: true,
    end: ['failed', '02 compensate', '01 compensate'],
  },
  'tcc-succeed': {
    requests: (gid) => [...begin(gid, 'tcc', ['ok', 'ok']), bare('submit', gid, 'tcc')],
    status: 'succeed',
  },
  'tcc-prepared': {
    requests: (gid) => [...begin(gid, 'tcc', ['ok', 'ok']), branch(gid, 'tcc', '01', 'refuse')],
    status: 'prepared',
    resume: (gid) => bare('submit', gid, 'tcc'),
    end: ['succeed', '02 confirm', '01 confirm'],
  },
  'tcc-expired': {
    requests: (gid) => begin(gid, 'tcc', ['ok', 'ok'], SHORT),
    status: 'prepared',
    expires: true,
    end: ['failed', '02 cancel', '01 cancel'],
  },
  'tcc-submitted': {
    requests: (gid) => [
      ...begin(gid, 'tcc', ['down', 'ok']),
      bare('submit', gid, 'tcc'),
      // Both rejected: it is decided.
      bare('abort', gid, 'tcc'),
      branch(gid, 'tcc', '03'),
    ],
    status: 'submitted',
    end: ['succeed', '01 confirm'],
  },
  'tcc-aborting': {
    requests: (gid) => [
      ...begin(gid, 'tcc', ['ok', 'down']),
      bare('abort', gid, 'tcc', { rollback_reason: 'no funds' }),
      bare('submit', gid, 'tcc'),
    ],
    status: 'aborting',
    end: ['failed', '02 cancel', '01 cancel'],
  },
  'xa-failed': {
    requests: (gid) => [...begin(gid, 'xa', ['ok']), bare('abort', gid, 'xa')],
    status: 'failed',
  },
  'xa-prepared': {
    requests: (gid) => begin(gid, 'xa', ['ok', 'ok']),
    status: 'prepared',
    resume: (gid) => bare('abort', gid, 'xa'),
    end: ['failed', '01 rollback', '02 rollback'],
  },
  'xa-submitted': {
    requests: (gid) => [...begin(gid, 'xa', ['ok', 'down']), bare('submit', gid, 'xa')],
    status: 'submitted',
    end: ['succeed', '02 commit'],
  },
  'xa-aborting': {
    requests: (gid) => [...begin(gid, 'xa', ['down']), bare('abort', gid, 'xa')],
    status: 'aborting',
    end: ['failed', '01 rollback'],
  },
  'msg-succeed': {
    requests: (gid) => [
      ['prepare', msg(gid, [at('ok')])],
      ['submit', msg(gid, [at('ok')])],
    ],
    status: 'succeed',
  },
  'msg-aborted': {
    requests: (gid) => [['prepare', msg(gid, [at('ok')])], bare('abort', gid, 'msg')],
    status: 'failed',
  },
  'msg-checked-back': {
    requests: (gid) => [['prepare', msg(gid, [at('ok')], { timeout_to_fail: 1 })]],
    status: 'succeed',
  },
  'msg-expired': {
    requests: (gid) => [['prepare', msg(gid, [at('ok')], SHORT)]],
    status: 'prepared',
    expires: true,
    end: ['succeed', '00 msg', '01 action'],
  },
  'msg-to-topic': {
    requests: (gid) => [
      ...['ok?z', 'down', 'ok?gone', 'ok?a'].map((path) => topic('subscribe', gid, path)),
      topic('unsubscribe', gid, 'ok?gone'),
      topic('subscribe', `${gid}.deleted`, 'ok'),
      [`topic/${gid}.deleted`],
      ['submit', msg(gid, [`topic://${gid}`])],
      // Too late for the message.
      topic('subscribe', gid, 'ok?m'),
    ],
    status: 'submitted',
    end: ['succeed', '01-02 action', '01-03 action'],
  },
  'workflow-succeed': {
    requests: (gid) => [
      ...workflow(gid),
      endWorkflow(gid, { status: 'succeed', result: btoa('42') }),
    ],
    status: 'succeed',
  },
  'workflow-failed': {
    requests: (gid) => [
      ...workflow(gid),
      endWorkflow(gid, { status: 'failed', rollback_reason: 'sold out' }),
    ],
    status: 'failed',
  },
  'workflow-running': {
    requests: workflow,
    status: 'prepared',
    resume: (gid) => endWorkflow(gid, { status: 'succeed', result: btoa('43') }),
    end: ['succeed'],
  },
};
