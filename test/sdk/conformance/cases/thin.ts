// The cases for an SDK that runs no workflows (README.md, "Thin SDKs").

import { expect } from 'vitest';
import type { App, Route } from '../lib/app.ts';
import { type BranchIds, callBranch } from '../lib/branch-call.ts';
import type { Dialect } from '../lib/databases.ts';
import { instruct, OK } from '../lib/participants.ts';
import { type Case, type Cases, GO, returns, type Stage, workflow } from '../lib/stage.ts';
import { CASES } from './index.ts';

/** The beginnings of titles. Their workflows test the handle and the handlers. */
export const APPLICABLE: readonly string[] = [
  'failover: ',
  'patterns: ',
  'concurrency keys: ',
  'barriers: ',
  'receipts: ',
  'verdicts: ',
  'endings: a workflow that a client starts',
  'endings: a cancellation lets a payout',
  'orders: of one barrier call',
  'orders: of a message on commit',
  'chaos: ',
  'on commit: ',
  'pruning: ',
  'retries: ',
  'queues: a start and a signal reach a worker',
  'signatures: ',
  'responses: a try that ',
  'responses: a handler that ',
  'responses: a payload that is not JSON',
  "keys: a saga's step has a key",
  "payments: a saga's step that",
  'function: a handler refuses with a failed workflow only if',
  'function: a repeated start is the same',
  'workflows: any text stays as it is',
  'workflows: the same gid and input are the same workflow',
  'workflows: a client without the workflow starts it',
  'workflows: an unknown gid is not found',
  'workflows: a workflow that has succeeded cannot be cancelled',
  'rollbacks: a refusal compensates calls and code',
  "rollbacks: the function's failure has its reason",
  'rollbacks: a cancellation is compensated by a worker',
  'rollbacks: a force stop compensates nothing',
  "rollbacks: the workflow's timeout rolls it back",
  'rollbacks: a failure goes back to the last commit point',
  'signals: a signal may come before its wait',
  'signals: keys tell signals of one kind apart',
  'signals: a wait that has timed out refuses its signal',
  'signals: repeatable signals queue up',
  'signals: closing returns the valid ones of the queue',
  'progress: a client reads it and waits for it',
  'progress: it outlasts continue-as-new',
  'progress: the status has fields',
  'pivots: a cancellation after the commit is too late',
  'pivots: an all-or-nothing cancellation',
];

/** These would test only the TypeScript worker. */
const OF_WORKERS = [
  "signatures: a worker serves the node's callbacks",
  'signatures: a call is signed anew behind a redirect',
];

/** Two instances of one service, of which `other` is in TypeScript. */
async function instances(s: Stage, dialect: Dialect) {
  const database = await s.world.database(dialect);
  const settings = { database: database.url };
  return {
    own: await s.app([], settings),
    other: await s.app([], settings, s.sdk.worker),
    effects: () => database.effects(s.gid),
    send: (app: App, route: Route, op: string, ids: Partial<BranchIds> = {}) =>
      callBranch(app, route, { gid: s.gid, op, ...ids }),
  };
}

function sharedResults(dialect: Dialect): Case {
  return async (s) => {
    const { own, other, send, effects } = await instances(s, dialect);
    const result = { id: 'é😀', cents: [5, null] };
    s.services.on('handler', instruct({ return: result }));
    for (const [branch_id, first, second] of [
      ['01', own, other],
      ['02', other, own],
    ] as const) {
      for (const app of [first, second]) {
        const { body, headers } = await send(app, 'remember', 'action', { branch_id });
        expect([JSON.parse(body), headers?.['assent-barrier']]).toEqual([result, '01']);
      }
      for (const app of [second, first])
        expect(await send(app, 'undo', 'compensate', { branch_id })).toMatchObject({ status: 200 });
    }
    expect(await effects()).toEqual(['action', 'compensate', 'action', 'compensate']);
    expect(s.services.reports('handler').map(({ argument }) => argument)).toEqual([
      ...[{}, result],
      ...[{}, result],
    ]);
  };
}

function sharedRefusals(dialect: Dialect): Case {
  return async (s) => {
    const { own, other, send, effects } = await instances(s, dialect);
    const refuse = instruct({ fail: 'no funds' });
    s.services.on('handler', refuse, refuse, OK);
    for (const [branch_id, ...apps] of [
      ['01', own, other],
      ['02', other, own],
    ] as const) {
      for (const app of apps)
        expect(await send(app, 'call', 'action', { branch_id })).toMatchObject({ status: 409 });
      for (const app of apps)
        expect(await send(app, 'call', 'compensate', { branch_id })).toMatchObject({ status: 200 });
    }
    expect(await effects()).toEqual([]);
    expect(s.services.trace).toEqual(['handler', 'handler']);
  };
}

const OWN: Cases = {
  'results are shared with TypeScript': sharedResults('postgres'),
  'on MariaDB, results are shared with TypeScript': sharedResults('mysql'),
  'stored refusals are shared with TypeScript': sharedRefusals('postgres'),
  'on MariaDB, stored refusals are shared with TypeScript': sharedRefusals('mysql'),

  async 'a refusal that the cluster retries is not final'(s) {
    const { own, send, effects } = await instances(s, 'postgres');
    const refuse = instruct({ fail: 'not yet' });
    s.services.on('handler', refuse, OK, refuse, OK);
    const statuses = [];
    for (const op of ['action', 'action', 'compensate', 'compensate'])
      statuses.push((await send(own, 'call', op, { trans_type: 'msg' })).status);
    expect(statuses).toEqual([409, 200, 409, 200]);
    expect(await effects()).toEqual(['action', 'compensate']);
  },

  async 'a start is the same as that of TypeScript with the same input'(s) {
    const input = { z: 1e21, é: '<a> \u2028 😀', '😀': [0.1, 1e-7, null], 10: true, 9: 2 };
    const main = workflow([GO, returns('input')]);
    const run = await s.start(await s.app([main]), input);
    await s.start(await s.app([main], {}, s.sdk.worker), input);
    await run.signal();
    expect(await run.result()).toEqual(input);
  },

  async 'a 64-bit id and a long decimal keep their digits in a handler'(s) {
    const numbers = '[9007199254740993,0.12345678901234567890123]';
    const response = await callBranch(await s.app(), 'plain', { gid: s.gid }, numbers);
    expect(response.status).toBe(200);
    expect(s.services.to('handler')[0]?.text).toContain(numbers);
  },
};

function isAmong(starts: readonly string[], title: string): boolean {
  return starts.some((start) => title.startsWith(start));
}

export const THIN_CASES: ReadonlyMap<string, Case> = new Map([
  ...[...CASES].filter(([title]) => isAmong(APPLICABLE, title) && !isAmong(OF_WORKERS, title)),
  ...Object.entries(OWN).map(([title, run]) => [`thin: ${title}`, run] as const),
]);
