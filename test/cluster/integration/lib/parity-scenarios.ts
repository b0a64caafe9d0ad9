// For grpc-parity.test.ts: transactions of every pattern, with the answers, calls and rows that they
// must have. Numbers are those of docs/internals/protocol.md.

import { afterAll, beforeAll } from 'vitest';
import { BROKEN, FAILED, GrpcParticipant, NOT_YET } from './grpc-participant.ts';

export type Body = Readonly<Record<string, unknown>>;
/** The kind of an answer in both protocols, and its message; the reply of prepareWorkflow. */
export type Answer = readonly [kind: string, message: string, value?: unknown];
export type Ask = (route: string, body: Body) => Promise<Answer>;

export let busi: GrpcParticipant;

/** Runs the participant that the scenarios call, for the tests of a file. */
export function runParticipant(): void {
  beforeAll(async () => {
    busi = await GrpcParticipant.start();
  });
  afterAll(() => busi.stop());
}

export interface Scenario {
  readonly name: string;
  /** What the participant answers, before the client starts. */
  readonly script?: (gid: string) => void;
  readonly run: (ask: Ask, gid: string) => Promise<readonly Answer[]>;
  readonly answers: readonly Answer[];
  /** Undefined: nothing is stored. */
  readonly status: string | undefined;
  readonly branches: readonly string[];
  readonly calls: readonly string[];
  /** What the calls carried, where that is not plain. */
  readonly messages?: readonly string[];
}

const OK: Answer = ['success', ''];
const NOT_FINISHED = ['ongoing', 'ONGOING'] as const;
const HINT =
  'your http/grpc result should be specified as in:\nhttps://dtm.pub/summary/arch.html#http\nunkown result will be retried: ';

async function inTurn(ask: Ask, requests: readonly [string, Body][]): Promise<readonly Answer[]> {
  const answers: Answer[] = [];
  for (const [route, body] of requests) answers.push(await ask(route, body));
  return answers;
}

function saga(gid: string, more: Body = {}): Body {
  return {
    gid,
    trans_type: 'saga',
    steps: [
      { action: busi.url('TransOut'), compensate: busi.url('TransOutRevert') },
      { action: busi.url('TransIn'), compensate: busi.url('TransInRevert') },
    ],
    payloads: ['out', 'in'],
    ...more,
  };
}

function tccBranch(gid: string, branchId: string): Body {
  const [confirm, cancel] = [busi.url('TransOut'), busi.url('TransOutRevert')];
  return { gid, trans_type: 'tcc', branch_id: branchId, data: `try ${branchId}`, confirm, cancel };
}

/** Prepares, registers, and ends as `route` says. */
function tcc(gid: string, ids: readonly string[], route: string, more: Body): [string, Body][] {
  const named = { gid, trans_type: 'tcc', retry_interval: 4 };
  return [
    ['prepare', { ...named, wait_result: true }],
    ...ids.map((id): [string, Body] => ['registerBranch', tccBranch(gid, id)]),
    [route, { ...named, ...more }],
  ];
}

function xa(gid: string, route: string, more: Body): [string, Body][] {
  const named = { gid, trans_type: 'xa' };
  const branch = (id: string): Body => ({ ...named, branch_id: id, url: busi.url('TransIn') });
  return [
    ['prepare', { ...named, wait_result: true }],
    ['registerBranch', branch('01')],
    ['registerBranch', branch('02')],
    [route, { ...named, ...more }],
  ];
}

function msg(gid: string, more: Body = {}): Body {
  return {
    gid,
    trans_type: 'msg',
    steps: [{ action: busi.url('TransOut') }, { action: busi.url('TransIn') }],
    payloads: ['out', 'in'],
    query_prepared: busi.url('QueryPrepared'),
    ...more,
  };
}

function workflow(gid: string, more: Body = {}): Body {
  return {
    gid,
    trans_type: 'workflow',
    query_prepared: busi.workflowUrl,
    custom_data: '{"name":"buy","data":"eyJpZCI6MX0="}',
    ...more,
  };
}

export const SAGAS: readonly Scenario[] = [
  {
    name: 'saga that succeeds',
    run: (ask, gid) =>
      inTurn(ask, [
        [
          'submit',
          saga(gid, {
            wait_result: true,
            request_timeout: 2,
            timeout_to_fail: 60,
            retry_limit: 2,
            branch_headers: { 'x-tenant': '7' },
          }),
        ],
      ]),
    answers: [OK],
    status: 'succeed',
    branches: ['prepared', 'succeed', 'prepared', 'succeed'],
    calls: ['01 action', '02 action'],
  },
  {
    name: 'saga whose second step fails',
    script: (gid) => busi.on(gid, '02 action', FAILED),
    run: (ask, gid) => inTurn(ask, [['submit', saga(gid, { wait_result: true })]]),
    answers: [['failure', 'url:BUSI/TransIn return failed: no stock FAILURE']],
    status: 'failed',
    branches: ['succeed', 'succeed', 'succeed', 'failed'],
    calls: ['01 action', '02 action', '02 compensate', '01 compensate'],
    messages: ['out', 'in', 'in', 'out'],
  },
  {
    name: 'saga of concurrent steps in a given order',
    run: (ask, gid) => {
      const custom_data = '{"concurrent":true,"orders":{"0":[1]}}';
      return inTurn(ask, [['submit', saga(gid, { wait_result: true, custom_data })]]);
    },
    answers: [OK],
    status: 'succeed',
    branches: ['prepared', 'succeed', 'prepared', 'succeed'],
    calls: ['02 action', '01 action'],
  },
  {
    name: 'saga whose first step takes its time',
    script: (gid) => busi.on(gid, '01 action', NOT_YET, {}),
    // Whoever waits is only answered if the next call is more than half a second away, and a busy machine may take that long.
    run: (ask, gid) =>
      inTurn(ask, [['submit', saga(gid, { wait_result: true, retry_interval: 4 })]]),
    answers: [NOT_FINISHED],
    status: 'succeed',
    branches: ['prepared', 'succeed', 'prepared', 'succeed'],
    calls: ['01 action', '01 action', '02 action'],
  },
  {
    name: 'saga submitted again, and otherwise',
    run: (ask, gid) =>
      inTurn(ask, [
        ['submit', saga(gid, { wait_result: true })],
        ['submit', saga(gid, { wait_result: true })],
        ['submit', saga(gid, { payloads: ['other', 'in'] })],
        ['prepare', saga(gid)],
        ['abort', { gid, trans_type: 'saga' }],
      ]),
    answers: [
      OK,
      OK,
      ['failure', "current status 'succeed', cannot sumbmit. FAILURE"],
      ['failure', "current status 'succeed', cannot prepare. FAILURE"],
      ['failure', "trans type: 'saga' current status 'succeed', cannot abort. FAILURE"],
    ],
    status: 'succeed',
    branches: ['prepared', 'succeed', 'prepared', 'succeed'],
    calls: ['01 action', '02 action'],
  },
];

export const TWO_PHASES: readonly Scenario[] = [
  {
    name: 'tcc with a nested branch, confirmed in reverse',
    run: (ask, gid) => inTurn(ask, tcc(gid, ['01', '02', '0201'], 'submit', { wait_result: true })),
    answers: [OK, OK, OK, OK, OK],
    status: 'succeed',
    branches: ['prepared', 'succeed', 'prepared', 'succeed', 'prepared', 'succeed'],
    calls: ['0201 confirm', '02 confirm', '01 confirm'],
    messages: ['try 0201', 'try 02', 'try 01'],
  },
  {
    name: 'tcc aborted for a reason, which waits by its stored options',
    run: (ask, gid) =>
      inTurn(ask, tcc(gid, ['01', '02'], 'abort', { rollback_reason: 'too late' })),
    answers: [OK, OK, OK, OK],
    status: 'failed',
    branches: ['succeed', 'prepared', 'succeed', 'prepared'],
    calls: ['02 cancel', '01 cancel'],
  },
  {
    name: 'tcc whose confirm takes its time',
    script: (gid) => busi.on(gid, '01 confirm', NOT_YET, {}),
    run: (ask, gid) => inTurn(ask, tcc(gid, ['01'], 'submit', { wait_result: true })),
    answers: [OK, OK, NOT_FINISHED],
    status: 'succeed',
    branches: ['prepared', 'succeed'],
    calls: ['01 confirm', '01 confirm'],
  },
  {
    name: 'tcc whose confirm is out of order',
    script: (gid) => busi.on(gid, '01 confirm', BROKEN, {}),
    run: (ask, gid) => inTurn(ask, tcc(gid, ['01'], 'submit', { wait_result: true })),
    answers: [
      OK,
      OK,
      ['error', `${HINT}busi.Busi/TransOut answered INTERNAL; only OK means done: out of order`],
    ],
    status: 'succeed',
    branches: ['prepared', 'succeed'],
    calls: ['01 confirm', '01 confirm'],
  },
  {
    name: 'tcc whose confirm says no and is asked again',
    script: (gid) => busi.on(gid, '01 confirm', FAILED, {}),
    run: (ask, gid) => inTurn(ask, tcc(gid, ['01'], 'submit', { wait_result: true })),
    answers: [OK, OK, NOT_FINISHED],
    status: 'succeed',
    branches: ['prepared', 'succeed'],
    calls: ['01 confirm', '01 confirm'],
  },
  {
    name: 'tcc with a branch registered twice, and otherwise',
    run: (ask, gid) =>
      inTurn(ask, [
        ...tcc(gid, ['01', '01'], 'registerBranch', { ...tccBranch(gid, '01'), data: 'other' }),
        ['abort', { gid, trans_type: 'tcc' }],
        ['registerBranch', tccBranch(gid, '02')],
      ]),
    answers: [
      OK,
      OK,
      OK,
      ['failure', 'branch 01 is registered with different content. FAILURE'],
      OK,
      ['failure', 'no trans with gid: GID status: prepared found FAILURE'],
    ],
    status: 'failed',
    branches: ['succeed', 'prepared'],
    calls: ['01 cancel'],
  },
  {
    name: 'xa committed in order of registration',
    run: (ask, gid) => inTurn(ask, xa(gid, 'submit', { wait_result: true })),
    answers: [OK, OK, OK, OK],
    status: 'succeed',
    branches: ['prepared', 'succeed', 'prepared', 'succeed'],
    calls: ['01 commit', '02 commit'],
    messages: ['', ''],
  },
  {
    name: 'xa rolled back',
    run: (ask, gid) => inTurn(ask, xa(gid, 'abort', {})),
    answers: [OK, OK, OK, OK],
    status: 'failed',
    branches: ['succeed', 'prepared', 'succeed', 'prepared'],
    calls: ['01 rollback', '02 rollback'],
  },
];

export const MESSAGES: readonly Scenario[] = [
  {
    name: 'message sent in order',
    run: (ask, gid) =>
      inTurn(ask, [
        ['prepare', msg(gid)],
        ['submit', msg(gid, { wait_result: true })],
      ]),
    answers: [OK, OK],
    status: 'succeed',
    branches: ['succeed', 'succeed'],
    calls: ['01 action', '02 action'],
  },
  {
    name: 'message never submitted, whose check-back says yes',
    run: (ask, gid) => inTurn(ask, [['prepare', msg(gid, { timeout_to_fail: 1 })]]),
    answers: [OK],
    status: 'succeed',
    branches: ['succeed', 'succeed'],
    calls: ['00 msg', '01 action', '02 action'],
    messages: ['', 'out', 'in'],
  },
  {
    name: 'message never submitted, whose check-back says no',
    script: (gid) => busi.on(gid, '00 msg', FAILED),
    run: (ask, gid) => inTurn(ask, [['prepare', msg(gid, { timeout_to_fail: 1 })]]),
    answers: [OK],
    status: 'failed',
    branches: ['prepared', 'prepared'],
    calls: ['00 msg'],
  },
  {
    name: 'message aborted before it is sent',
    run: (ask, gid) =>
      inTurn(ask, [
        ['prepare', msg(gid)],
        ['abort', { gid, trans_type: 'msg' }],
      ]),
    answers: [OK, OK],
    status: 'failed',
    branches: ['prepared', 'prepared'],
    calls: [],
  },
];

function step(gid: string, branchId: string, more: Body = {}): Body {
  const recorded = { op: 'action', status: 'succeed', data: '{"ok":1}' };
  return { gid, trans_type: 'workflow', branch_id: branchId, ...recorded, ...more };
}

export const WORKFLOWS: readonly Scenario[] = [
  {
    name: 'workflow with its progress and its result',
    run: (ask, gid) =>
      inTurn(ask, [
        ['prepareWorkflow', workflow(gid)],
        ['registerBranch', step(gid, '01')],
        ['registerBranch', step(gid, '01')],
        ['prepareWorkflow', workflow(gid)],
        ['submit', workflow(gid, { req_extra: { status: 'succeed', result: 'b2s=' } })],
        ['prepareWorkflow', workflow(gid)],
      ]),
    answers: [
      ['success', '', { transaction: ['GID', 'prepared', '', ''], progresses: [] }],
      OK,
      OK,
      [
        'success',
        '',
        {
          transaction: ['GID', 'prepared', '', ''],
          progresses: [['01', 'action', 'succeed', 'eyJvayI6MX0=']],
        },
      ],
      OK,
      [
        'success',
        '',
        {
          transaction: ['GID', 'succeed', '', 'b2s='],
          progresses: [['01', 'action', 'succeed', 'eyJvayI6MX0=']],
        },
      ],
    ],
    status: 'succeed',
    branches: ['succeed'],
    calls: [],
  },
  {
    name: 'workflow that failed',
    run: (ask, gid) => {
      const req_extra = { status: 'failed', rollback_reason: 'no stock' };
      return inTurn(ask, [
        ['prepareWorkflow', workflow(gid)],
        ['submit', workflow(gid, { req_extra })],
        ['abort', { gid, trans_type: 'workflow' }],
      ]);
    },
    answers: [
      ['success', '', { transaction: ['GID', 'prepared', '', ''], progresses: [] }],
      OK,
      ['failure', "trans type: 'workflow' current status 'failed', cannot abort. FAILURE"],
    ],
    status: 'failed',
    branches: [],
    calls: [],
  },
];

export const REFUSALS: readonly Scenario[] = [
  {
    name: 'requests that are refused',
    run: (ask, gid) =>
      inTurn(ask, [
        ['abort', { gid, trans_type: 'tcc' }],
        ['registerBranch', tccBranch(gid, '01')],
        ['registerBranch', { ...tccBranch(gid, '01'), trans_type: 'saga' }],
        ['submit', workflow(gid, { req_extra: { status: 'succeed' } })],
        ['submit', saga(gid, { payloads: ['out'] })],
        ['submit', saga(gid, { custom_data: '{"orders":{"0":[7]}}' })],
        ['prepare', saga('')],
        ['prepare', saga(gid, { trans_type: 'sagas' })],
        ['submit', msg(gid, { steps: [{ action: 'topic://nobody' }] })],
      ]),
    answers: [
      ['error', 'no TransGlobal with gid: GID found'],
      ['failure', 'no trans with gid: GID status: prepared found FAILURE'],
      ['error', 'unknow trans type: saga'],
      ['error', 'storage: NotFound'],
      ['error', 'payloads must have one entry per step (2), got 1'],
      ['error', 'orders'],
      ['error', 'gid must not be empty'],
      ['error', 'trans_type'],
      ['error', 'topic not found'],
    ],
    status: undefined,
    branches: [],
    calls: [],
  },
];
