// One gid, one piece of work: other content is never confirmed, and a repeat is never told FAILURE (P1, P6, P7).

import { describe, expect, test } from 'vitest';
import {
  compensationsOfAnyLeader,
  createPatterns,
  NO_UNCOMMITTED_PROGRESS,
} from '../../../../src/engine/patterns/index.ts';
import type { TransactionInput } from '../../../../src/engine/transaction/index.ts';
import { bareInput, bytes, DEFAULTS, Replica, result, sagaInput } from '../machine/fixtures.ts';

const message = (more: Partial<TransactionInput> = {}) =>
  sagaInput('g', 1, { type: 'msg', queryPrepared: 'http://ap/committed', ...more });
const workflow = (start: object, more: Partial<TransactionInput> = {}) =>
  ({
    kind: 'prepareWorkflow',
    transaction: bareInput('g', { type: 'workflow', customData: JSON.stringify(start), ...more }),
    defaults: DEFAULTS,
  }) as const;

describe('a second prepare', () => {
  test.each([
    ['payloads', { payloads: [bytes('{"n":50}')] }],
    ['steps', { steps: [{ action: 'http://other/do', compensate: '' }] }],
    ['trans_type', { type: 'saga' as const }],
  ])('12.43: with other %s is refused, also under strict compatibility', (differsIn, more) => {
    const replica = new Replica();
    replica.prepare(message());
    const before = replica.get('g');
    for (const strictResubmit of [false, true]) {
      const answer = replica.prepare(message(more), { ...DEFAULTS, strictResubmit });
      expect(answer).toMatchObject({ kind: 'failure', differsIn });
    }
    expect(replica.get('g')).toEqual(before);
  });

  test.each([
    ['query_prepared', { queryPrepared: 'http://other/committed' }],
    ['custom_data', { customData: '{"delay":60}' }],
  ])('with another %s is neither confirmed nor a failure', (field, more) => {
    const replica = new Replica();
    replica.prepare(message());
    expect(replica.prepare(message(more))).toMatchObject({
      kind: 'error',
      code: 'ACCEPTED_BEFORE',
      message: expect.stringContaining(field) as unknown,
    });
  });

  test('of the same work, or of only the gid, succeeds', () => {
    const replica = new Replica();
    replica.prepare(message());
    const renewed = { options: { branchHeaders: { 'X-Request-Id': 'b' }, timeoutToFailS: 9 } };
    expect(replica.prepare(message(renewed)).kind).toBe('success');
    expect(replica.prepare(bareInput('g', { type: 'msg' })).kind).toBe('success');
  });
});

describe('prepareWorkflow', () => {
  test('12.43: does not take a saga that has succeeded for a workflow that is done', () => {
    const replica = new Replica();
    replica.submit(sagaInput('g', 1));
    replica.advance('g', 'submitted', [result(1, 'success')], { to: 'succeed' });
    expect(replica.operate(workflow({ name: 'pay' }))).toMatchObject({
      kind: 'failure',
      differsIn: 'trans_type',
    });
  });

  test('refuses another name or input, and resumes the same from any process', () => {
    const replica = new Replica();
    replica.operate(
      workflow({ name: 'pay', data: btoa('30') }, { queryPrepared: 'http://a/resume' }),
    );
    for (const other of [
      { name: 'pay', data: btoa('50') },
      { name: 'refund', data: btoa('30') },
      { name: 'pay', data: null },
    ])
      expect(replica.operate(workflow(other))).toMatchObject({
        kind: 'failure',
        differsIn: 'custom_data',
      });
    const same = workflow({ Data: btoa('30'), Name: 'pay' }, { queryPrepared: 'http://b/resume' });
    expect(replica.operate(same).kind).toBe('success');
    expect(replica.operate(workflow({}, { customData: undefined })).kind).toBe('success');
  });
});

test('the abort of a TCC does not drop the message that has its gid', () => {
  const replica = new Replica();
  replica.prepare(message());
  const abort = (type: string) =>
    replica.operate({ kind: 'abort', gid: 'g', type, rollbackReason: '' });
  expect(abort('tcc').kind).toBe('failure');
  expect(replica.get('g').state.status).toBe('prepared');
  expect(abort('').kind).toBe('success');
});

describe.each(['submitted', 'succeed'])('12.41: the repeat of a saga that is %s', (status) => {
  const repeat = (more: Partial<TransactionInput>) => {
    const replica = new Replica();
    replica.submit(sagaInput('g', 1, { options: { branchHeaders: { Authorization: 'old' } } }));
    if (status === 'succeed')
      replica.advance('g', 'submitted', [result(1, 'success')], { to: 'succeed' });
    return replica.submit(sagaInput('g', 1, more));
  };

  test.each([
    { options: { branchHeaders: { Authorization: 'renewed', 'X-B3-SpanId': '7' } } },
    { options: { timeoutToFailS: 3 } },
    { options: { retryLimit: 1, retryCount: 1, retryIntervalS: 1, requestTimeoutS: 1 } },
    { options: { concurrent: true } },
    { customData: '{"attempt":2}' },
    { queryPrepared: 'http://q' },
    { protocol: 'grpc' as const },
  ])('succeeds with %j', (more) => {
    expect(repeat(more)).toMatchObject({ kind: 'success', status });
  });

  test.each(['http://other/undo', ''])('is refused with the compensation %j', (compensate) => {
    expect(repeat({ steps: [{ action: 'http://s0/do', compensate }] })).toMatchObject({
      kind: 'failure',
      differsIn: 'steps',
    });
  });

  test('is an error, and no failure, with another order of its steps', () => {
    expect(repeat({ customData: '{"concurrent":true}' })).toMatchObject({
      kind: 'error',
      code: 'ACCEPTED_BEFORE',
    });
  });
});

describe('12.13: what could only be called in vain is refused (P4)', () => {
  const GRPC = 'bank:9000/bank.Bank/Pay';
  const oddHeader = { branchHeaders: { 'x!': '1' } };
  const refusal = (words: string) => ({
    kind: 'error',
    message: expect.stringContaining(words) as unknown,
  });
  const publish = (url: string, more: Partial<TransactionInput>) => {
    const replica = new Replica();
    replica.operate({ kind: 'subscribe', topic: 't', url, remark: '' });
    const steps = [{ action: 'topic://t', compensate: '' }];
    const answer = replica.submit(message({ protocol: 'json-rpc', steps, ...more }));
    expect(replica.find('g') !== undefined).toBe(answer.kind === 'success');
    return answer;
  };

  test('a payload that is no JSON, for a subscriber that is called by JSON-RPC', () => {
    const payloads = [bytes('not json')];
    expect(publish('http://s/?method=pay', { payloads })).toMatchObject(refusal('must be JSON'));
    expect(publish('http://s/pay', { payloads }).kind).toBe('success');
    expect(publish('http://s/?method=pay', {}).kind).toBe('success');
  });

  test('input that is no JSON, for a workflow that is called back by JSON-RPC', () => {
    const how = { protocol: 'json-rpc', queryPrepared: 'http://a/?method=resume' } as const;
    expect(new Replica().operate(workflow({ data: btoa('not json') }, how))).toMatchObject(
      refusal('must be JSON'),
    );
  });

  test('a header that gRPC cannot send: for a subscriber, with a later submit, and for a later branch', () => {
    expect(publish(GRPC, { options: oddHeader })).toMatchObject(refusal('key of metadata'));
    const replica = new Replica();
    replica.prepare(message({ protocol: 'grpc', steps: [{ action: GRPC, compensate: '' }] }));
    expect(replica.submit(bareInput('g', { type: 'msg', options: oddHeader }))).toMatchObject(
      refusal('key of metadata'),
    );
    replica.prepare(bareInput('t', { type: 'tcc', protocol: 'json-rpc', options: oddHeader }));
    const registration = { kind: 'tcc', confirm: GRPC, cancel: GRPC } as const;
    expect(
      replica.operate({
        kind: 'registerBranch',
        gid: 't',
        branchId: '01',
        registration,
        payload: bytes(''),
      }),
    ).toMatchObject(refusal('key of metadata'));
  });
});

test('a saga that was submitted with commitEachResult binds every leader, so no later step is compensated', () => {
  const replica = new Replica();
  replica.submit(sagaInput('each', 3), { ...DEFAULTS, commitEachResult: true });
  replica.submit(sagaInput('plain', 3));
  const held = new Map([[1, result(1, 'success')]]);
  const calls = (gid: string) =>
    createPatterns().saga?.next(replica.get(gid), replica.nowMs, {
      ...NO_UNCOMMITTED_PROGRESS,
      uncommittedResults: held,
    }).call;
  expect([calls('each'), calls('plain')]).toEqual([[], [3]]);
  expect(compensationsOfAnyLeader(replica.get('each'))).toEqual([0]);
  expect(compensationsOfAnyLeader(replica.get('plain'))).toEqual([0, 2]);
});
