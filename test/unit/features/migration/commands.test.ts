// What dtm has stored becomes a transaction that goes on where dtm has left it.

import { describe, expect, it } from 'vitest';
import { decodeAdminResult } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import type { ImportedRecord, ImportedRow } from '../../../../src/engine/patterns/imported.ts';
import { createPatterns, NO_UNCOMMITTED_PROGRESS } from '../../../../src/engine/patterns/index.ts';
import { COMMANDS } from '../../../../src/features/migration/commands.ts';
import {
  bareInput,
  bytes,
  DAY_MS,
  DEFAULTS,
  Replica,
  START_MS,
  sagaInput,
} from '../../engine/machine/fixtures.ts';

const THEN_MS = START_MS - 20_000;
type Status = ImportedRow['status'];

function row(
  branchId: string,
  op: string,
  url: string,
  status: Status = 'prepared',
  payload = 0,
): ImportedRow {
  return { branchId, op, url, payload, status, createMs: THEN_MS, finishMs: null };
}

function record(more: Partial<ImportedRecord>): ImportedRecord {
  return {
    gid: 'g',
    type: 'saga',
    status: 'submitted',
    protocol: 'http',
    queryPrepared: '',
    customData: '',
    options: {},
    rollbackReason: '',
    result: '',
    createMs: THEN_MS,
    updateMs: THEN_MS,
    nextMs: null,
    intervalMs: 10_000,
    payloads: [0, 1, 2, 3].map((n) => btoa(`{"n":${n}}`)),
    rows: [],
    ...more,
  };
}

/** With the steps of `sagaInput`. */
function saga(actions: readonly Status[], more: Partial<ImportedRecord> = {}): ImportedRecord {
  const rows = actions.flatMap((status, at) => [
    row(`0${at + 1}`, 'compensate', `http://s${at}/undo`, 'prepared', at),
    row(`0${at + 1}`, 'action', `http://s${at}/do`, status, at),
  ]);
  return record({ rows, ...more });
}

function world() {
  const replica = new Replica({ features: [{ commands: COMMANDS }] });
  const give = (name: string, input: object) => {
    const result = replica.operate({
      kind: 'directive',
      name,
      input: JSON.stringify(input),
      actor: CLUSTER_ACTOR,
      reason: '',
    });
    if (result.kind !== 'success') return result.message;
    return decodeAdminResult(result)[1] as (string | null)[] | null;
  };
  const bring = (one: ImportedRecord, hasLateResults = false) =>
    give('importTransactions', { records: [one], defaults: DEFAULTS, hasLateResults })![0];
  const next = (nowMs = replica.nowMs) => {
    const transaction = replica.get('g');
    return createPatterns()[transaction.definition.kind]!.next(
      transaction,
      nowMs,
      NO_UNCOMMITTED_PROGRESS,
    );
  };
  const wanted = () =>
    replica.get('g').state.branches.flatMap((one, at) => (one.isUndoRequired ? at : []));
  return { replica, give, bring, next, wanted };
}

describe('patterns/imported.ts IM2: a saga compensates what dtm may have called', () => {
  it.each([
    ['an open action whose turn it was', ['succeed', 'prepared', 'prepared'], {}, false, [0, 2]],
    ['the failed one, and none behind it', ['succeed', 'failed', 'prepared'], {}, false, [0, 2]],
    ['all, if results came late', ['prepared', 'prepared', 'prepared'], {}, true, [0, 2, 4]],
    [
      'not all with a timeout',
      ['prepared', 'prepared'],
      { options: { timeoutToFailS: 5 } },
      true,
      [0],
    ],
    [
      'those that were free to run at once',
      ['failed', 'prepared', 'prepared'],
      { customData: '{"concurrent":true,"orders":{"2":[1]}}' },
      true,
      [0, 2],
    ],
  ] as const)('%s', (_name, actions, more, isLate, rows) => {
    const { bring, next, wanted } = world();
    expect(bring(saga(actions, { status: 'aborting', ...more }), isLate)).toBe(null);
    expect(wanted()).toEqual(rows);
    expect(next().call.filter((at) => at % 2 === 1)).toEqual([]);
  });

  it('also when it rolls back only after the import', () => {
    const { replica, bring, next } = world();
    bring(saga(['failed', 'prepared', 'prepared']), true);
    expect(next().record?.decision).toMatchObject({ to: 'aborting', compensate: [0, 2, 4] });
    expect(replica.get('g').state.createTimeMs).toBe(THEN_MS);
  });
});

describe('a message', () => {
  const rows = [
    row('01-01', 'action', 'http://a', 'succeed'),
    row('01-02', 'action', 'http://b'),
    row('02', 'action', 'http://c', 'prepared', 1),
  ];
  const message = (more: Partial<ImportedRecord> = {}) =>
    record({ type: 'msg', rows, queryPrepared: 'http://ask', ...more });
  const submit = (first: string, more = {}) =>
    sagaInput('g', 2, {
      type: 'msg',
      steps: [first, 'http://c'].map((action) => ({ action, compensate: '' })),
      ...more,
    });

  it('patterns/imported.ts IM1: keeps the branch ids of its subscribers, and accepts a repeat with the topic', () => {
    const { replica, bring, next } = world();
    bring(message());
    expect(next().call.map((at) => replica.get('g').definition.branches[at]?.branchId)).toEqual([
      '01-02',
    ]);
    expect(replica.submit(submit('topic://orders', { customData: '{"delay":1}' })).kind).toBe(
      'success',
    );
    expect(replica.submit(submit('http://other')).kind).toBe('failure');
    expect(
      replica.submit(submit('topic://orders', { payloads: [bytes('1'), bytes('2')] })).kind,
    ).toBe('failure');
  });

  it.each([
    ['its delay', { customData: '{"delay":3620}' }],
    ['a delay that only its next attempt shows', { nextMs: START_MS + 3_600_000 }],
    [
      'that, shifted by a time zone',
      { updateMs: START_MS + DAY_MS, nextMs: START_MS + DAY_MS + 3_600_000 },
    ],
  ])('patterns/imported.ts IM3: waits for %s, even if it is submitted again', (_name, more) => {
    const { replica, bring, next } = world();
    bring(message(more));
    replica.submit(submit('topic://orders'));
    expect(next()).toMatchObject({ call: [], waitUntilMs: START_MS + 3_600_000 });
  });

  it('waits for a lost delay that is as short as a retry', () => {
    const { bring, next } = world();
    bring(message({ updateMs: START_MS, nextMs: START_MS + 5_000 }));
    expect(next()).toMatchObject({ call: [], waitUntilMs: START_MS + 5_000 });
  });
});

describe('a TCC', () => {
  const rows = ['01', '02'].flatMap((id) => [
    row(id, 'cancel', 'http://no'),
    row(id, 'confirm', 'http://yes'),
  ]);

  it('keeps its deadline while it is prepared, and only cancels while it is aborting', () => {
    const prepared = world();
    prepared.bring(record({ type: 'tcc', status: 'prepared', rows }));
    expect(prepared.next().waitUntilMs).toBe(THEN_MS + DEFAULTS.timeoutToFailMs);
    const aborting = world();
    aborting.bring(record({ type: 'tcc', status: 'aborting', rows }));
    expect([aborting.wanted(), aborting.next().call]).toEqual([[0, 2], [2]]);
  });

  it('MG2: is not imported a second time, however late an import is resumed', () => {
    const { replica, give, bring } = world();
    const prepared = record({ type: 'tcc', status: 'prepared' });
    bring(prepared);
    replica.submit(bareInput('g', { type: 'tcc' }));
    replica.advance('g', 'submitted', [], { to: 'succeed' });
    for (const days of [29, 2]) {
      replica.nowMs += days * DAY_MS;
      replica.apply({ kind: 'purge', gids: ['g'] });
      const problem = bring(prepared);
      expect([problem, replica.find('g')?.state.status]).toEqual(
        days === 29 ? [null, 'succeed'] : [expect.stringContaining('30 days'), undefined],
      );
    }
    give('setMigrationPhase', { phase: 'dtm', isSealed: true });
    expect(bring({ ...prepared, gid: 'of a later migration' })).toBe(null);
  });
});

it.each([
  ['tcc', 'submitted', 'cancel', 'confirm', 1],
  ['tcc', 'aborting', 'cancel', 'confirm', 0],
  ['xa', 'submitted', 'rollback', 'commit', 1],
  ['xa', 'aborting', 'rollback', 'commit', 0],
] as const)(
  'a second phase cannot fail, so %s, %s, calls it again',
  (type, status, no, yes, at) => {
    const { replica, bring, next, wanted } = world();
    const rows = [no, yes].map((op, n) =>
      row('01', op, 'http://a', n === at ? 'failed' : 'prepared'),
    );
    expect(bring(record({ type, status, rows }))).toBe(null);
    expect(replica.get('g').state.branches[at]?.status).toBe('prepared');
    expect([next().call, wanted()]).toEqual([[at], status === 'aborting' ? [0] : []]);
  },
);

it('an unfinished workflow is called back, whatever status dtm has stored', () => {
  const { replica, bring, next } = world();
  const customData = '{"name":"w","data":""}';
  expect(bring(record({ type: 'workflow', queryPrepared: 'http://back', customData }))).toBe(null);
  expect(replica.get('g').state.status).toBe('prepared');
  expect(next(START_MS + DAY_MS).call).toEqual([0]);
});

it('a finished one is kept from the import on, is no event, and answers a repeat', () => {
  const { replica, bring } = world();
  const longAgo = { createMs: START_MS - 400 * DAY_MS, updateMs: START_MS - 399 * DAY_MS };
  const input = JSON.stringify({
    records: [saga(['succeed'], { status: 'succeed', ...longAgo })],
    defaults: DEFAULTS,
  });
  const request = {
    kind: 'directive',
    name: 'importTransactions',
    input,
    actor: CLUSTER_ACTOR,
    reason: '',
  } as const;
  const opId = { nodeId: 1, bootId: 1, seq: ++replica.seq };
  expect(replica.apply({ kind: 'operation', opId, lowestOpenSeq: 1, request }).changes).toEqual([]);
  replica.nowMs += DEFAULTS.retentionMs - 1;
  replica.apply({ kind: 'purge', gids: ['g'] });
  expect(replica.get('g').state.finishTimeMs).toBe(longAgo.updateMs);
  expect([1, 2].map((steps) => replica.submit(sagaInput('g', steps)).kind)).toEqual([
    'success',
    'failure',
  ]);

  expect(
    bring(record({ gid: 'odd', status: 'failed', customData: 'x', rows: [row('07', 'what', '')] })),
  ).toBe(null);
  expect(replica.submit(sagaInput('odd', 1)).kind).toBe('failure');
});

it('MG1: changes no transaction that exists, and refuses what could never finish', () => {
  const { replica, bring } = world();
  replica.submit(sagaInput('g', 1));
  const before = replica.get('g');
  expect(bring(saga(['succeed'], { status: 'succeed' }))).toContain('of its own');
  expect(replica.get('g')).toEqual(before);
  expect(bring(record({ gid: 'half', rows: [row('01', 'action', 'http://a')] }))).toContain(
    'does not consist',
  );
  expect(bring(saga(['prepared'], { gid: 'cycle', customData: '{"orders":{"0":[0]}}' }))).toContain(
    'wait for itself',
  );
});

describe('MG1: a gid that was imported before', () => {
  const first = saga(['succeed', 'prepared']);
  const tcc = (status: ImportedRecord['status']) =>
    record({
      type: 'tcc',
      status,
      rows: [row('01', 'cancel', 'http://a'), row('01', 'confirm', 'http://b')],
    });

  it.each([
    ['type', first, tcc('submitted')],
    ['time of creation', first, { ...first, createMs: THEN_MS - 5_000 }],
    ['work', first, saga(['succeed', 'prepared', 'prepared'])],
    ['work', first, { ...first, payloads: first.payloads.toReversed() }],
    ['work', first, { ...first, rows: first.rows.map((one) => ({ ...one, url: 'http://other' })) }],
    ['outcome', first, saga(['succeed', 'succeed'])],
    ['outcome', first, { ...first, status: 'failed' as const }],
    ['outcome', tcc('prepared'), tcc('submitted')],
    ['outcome', tcc('aborting'), tcc('submitted')],
    ['outcome', tcc('submitted'), tcc('aborting')],
  ])('is reported if its %s differs', (what, one, other) => {
    const { bring } = world();
    expect([bring(one), bring(one)]).toEqual([null, null]);
    expect(bring(other)).toContain(`its ${what} differs`);
  });

  it('is the same if it is a saga that has turned back since', () => {
    const { bring } = world();
    expect([bring({ ...first, status: 'aborting' }), bring(first)]).toEqual([null, null]);
  });

  it("is the same after it has gone on, and if dtm's clock was ahead", () => {
    const { replica, bring } = world();
    const early = { ...tcc('prepared'), createMs: START_MS + 60_000 };
    expect(bring(early)).toBeNull();
    expect(replica.submit(bareInput('g', { type: 'tcc' })).kind).toBe('success');
    expect(bring(early)).toBeNull();
  });
});

it('MG4: a cluster has one migration, until that is reset', () => {
  const { give } = world();
  const set = (id: string | null) => give('setMigrationId', { id });
  expect([set('a'), set('a')]).toEqual([null, null]);
  expect(set('b')).toContain('has the migration a');
  give('reportRouter', { name: 'r', phase: 'split' });
  expect(set(null)).toContain('a router still sends');
  give('reportRouter', { name: 'r', phase: 'dtm' });
  expect([set(null), set('b')]).toEqual([null, null]);
});

it('MG3: an import waits until the router holds, and there is one router', () => {
  const { replica, give } = world();
  const enter = (phase: string) => give('setMigrationPhase', { phase, isSealed: false });
  const report = (phase: string, name = 'a') => give('reportRouter', { name, phase });
  expect(enter('split')).toContain('no router');
  report('dtm');
  expect(report('dtm', 'b')).toContain('another router');
  for (const phase of ['split', 'hold']) {
    expect(enter('import')).toContain('still sends');
    expect(enter(phase)).toBe(null);
  }
  expect(enter('import')).toContain('still sends');
  report('hold');
  expect(enter('import')).toBe(null);
  expect(enter('back')).toContain('cannot follow');
  replica.nowMs += 10_000;
  expect(report('import', 'b')).toBe(null);
});

it("a topic gets dtm's subscribers in dtm's order", () => {
  const { replica, give } = world();
  const bring = (urls: string, keepOthers: boolean) => {
    give('importTopic', {
      name: 't',
      subscribers: urls.split('').map((url) => ({ url: `http://${url}`, remark: '' })),
      keepOthers,
    });
    replica.submit(
      sagaInput(urls, 1, { type: 'msg', steps: [{ action: 'topic://t', compensate: '' }] }),
    );
    return replica
      .get(urls)
      .definition.branches.map(({ url }) => url.slice(7))
      .join('');
  };
  expect([bring('ab', true), bring('cb', true), bring('ba', false)]).toEqual(['ab', 'cba', 'ba']);
});
