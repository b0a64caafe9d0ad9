import { describe, expect, it } from 'vitest';
import { blockerOf, errorKindOf } from '../../../../src/engine/descriptions/index.ts';
import { rowOrderOf } from '../../../../src/engine/patterns/index.ts';
import type { Hold } from '../../../../src/engine/queries/context.ts';
import { explain } from '../../../../src/engine/queries/explanation.ts';
import type { Registration, TransactionInput } from '../../../../src/engine/transaction/index.ts';
import {
  networkFailure,
  noResponseWithin,
  unusableResponse,
} from '../../../../src/server/participants/call-error.ts';
import {
  bareInput,
  bytes,
  DEFAULTS,
  Replica,
  result,
  START_MS,
  sagaInput,
} from '../machine/fixtures.ts';

const DOWN = { detail: `POST /do ${unusableResponse(503).text}: secret` };
const PAUSED = { kind: 'paused', by: 'ann', untilMs: START_MS + 600_000 } as const;

function said(replica: Replica, hold?: Hold): string {
  return explain(replica.get('g'), {
    nowMs: replica.nowMs,
    isQuarantined: hold?.kind === 'quarantine',
    holdOf: () => hold,
    isThrottled: () => hold !== undefined,
  }).sentence;
}

function begun(how: 'submit' | 'prepare', more: Partial<TransactionInput> = {}): Replica {
  const replica = new Replica();
  replica[how](sagaInput('g', 2, more));
  return replica;
}

function register(replica: Replica, branchId: string, registration: Registration): void {
  replica.operate({ kind: 'registerBranch', gid: 'g', branchId, registration, payload: bytes('') });
}

function orders(replica: Replica): string[] {
  const { definition } = replica.get('g');
  return definition.branches.map((_, row) => {
    const { after, compensates = '' } = rowOrderOf(definition)(row);
    return `${after.join()}|${compensates}`;
  });
}

describe('the kind of an error', () => {
  it.each([
    ['http_503', `POST /a:b ${unusableResponse(503).text}: refused by the egress policy`],
    ['http_302', `GET / ${unusableResponse(302).text}`],
    ['bad_answer', `POST / ${unusableResponse(200).text}: refused by the egress policy`],
    ['grpc_unavailable', 'a.B/C answered UNAVAILABLE; only OK means done: answered 500'],
    ['timeout', `POST /a ${noResponseWithin(3, true).text}`],
    ['connect_timeout', `a.B/C ${noResponseWithin(3, false).text}`],
    ['connection_refused', `POST /a ${networkFailure('ECONNREFUSED').text}`],
    ['connection_lost', `POST /a ${networkFailure('ECONNRESET').text}`],
    ['dns', `POST /a ${networkFailure('ENOTFOUND').text}`],
    ['unreachable', `POST /a ${networkFailure('EHOSTUNREACH').text}`],
    ['tls', `POST /a ${networkFailure('CERT_HAS_EXPIRED').text}`],
    ['egress_denied', 'refused by the egress policy: it is link-local'],
    [
      'egress_denied',
      'GET / answered 307, a redirect that was not followed: refused by the egress policy: no',
    ],
    ['invalid_call', 'invalid url'],
    ['other', ''],
  ])('EK1: is %s for "%s"', (kind, detail) => {
    expect(errorKindOf({ outcome: 'unknown', detail })).toBe(kind);
  });
});

describe('an explanation', () => {
  it.each([
    ['discovery:///pay/a.B/C', 'find an instance of the service in its registry'],
    ['pay:80/a.B/C', 'the name of the host can be resolved'],
  ])('says where the address of %s is missing', (action, cure) => {
    const steps = [{ ...sagaInput('g', 1).steps![0]!, action }];
    const replica = begun('submit', { steps, protocol: 'grpc' });
    const detail = `a.B/C ${networkFailure('ENOTFOUND').text}`;
    replica.advance('g', 'submitted', [result(1, 'unknown', { detail })]);
    expect(said(replica)).toContain(cure);
  });

  it('XP1: follows a saga from its first call to the end of its rollback', () => {
    const replica = begun('submit');
    expect(said(replica)).toBe(
      'The saga waits for action 01 at http://s0:80, which has 3 s to respond; nothing needs to be done.',
    );
    replica.advance('g', 'submitted', [result(1, 'success'), result(3, 'unknown', DOWN)]);
    expect(said(replica)).toBe(
      'The saga waits for action 02 at http://s1:80, which returned 503 at attempt 1; the next attempt is due in 10 s; it continues when the service returns 200.',
    );
    replica.advance('g', 'submitted', [], {
      to: 'aborting',
      reason: 'url:secret',
      compensate: [0, 2],
    });
    expect(blockerOf(replica.get('g'), replica.nowMs)).toBeUndefined();
    replica.advance('g', 'aborting', [result(2, 'failure')]);
    expect(said(replica)).toMatch(/is rolling back and waits for compensation 02 .* must not fail/);
    replica.advance('g', 'aborting', [result(0, 'success'), result(2, 'success', { attempt: 2 })], {
      to: 'failed',
      reason: '',
    });
    replica.nowMs += 300_000;
    expect(said(replica)).toBe(
      'The saga failed 5 min ago because a service refused it, and waits for nothing. Everything that it did was undone.',
    );
    const context = { nowMs: replica.nowMs, isQuarantined: false, holdOf: () => undefined };
    const contradicted = {
      ...context,
      isThrottled: () => false,
      paymentProblemSteps: ['01', '01'],
    };
    expect(explain(replica.get('g'), contradicted).sentence).toContain(
      'undone. But the provider has reported another result for 01, which',
    );
    expect(orders(replica)).toEqual(['2|1', '|', '|3', '1|']);
  });

  it('says why a call was never made', () => {
    const replica = begun('submit');
    expect(said(replica, PAUSED)).toContain('ann has paused the target; the pause ends in 10 min');
    expect(said(replica, { kind: 'circuit_open' })).toContain('the circuit of the target is open');
    expect(said(replica, { kind: 'quarantine' })).toContain('"assent quarantine release"');
    replica.nowMs += 4_000;
    expect(said(replica)).toContain('whose call is overdue');
  });

  it('names the timeout of a saga if it comes before the end of a pause', () => {
    expect(said(begun('submit', { options: { timeoutToFailS: 60 } }), PAUSED)).toContain(
      'its timeout rolls it back in 60 s',
    );
  });

  it('asks for the submit of a prepared saga', () => {
    expect(said(begun('prepare'))).toContain(
      'it fails in 7 days; it continues when the client submits it',
    );
  });

  it('gives a step its own timeout, and promises no try beyond the limit of retries', () => {
    const branchHeaders = { 'Assent-Step-Timeouts': '01=60', 'Assent-Park-After-Retries': '0' };
    const replica = begun('submit', { options: { branchHeaders } });
    replica.nowMs += 30_000;
    expect(said(replica)).toContain('has 60 s to respond');
    replica.advance('g', 'submitted', [result(1, 'unknown', DOWN)]);
    expect(said(replica)).toMatch(/retry limit.*"assent txn retry"/);
    expect(said(replica)).not.toContain('due');
  });

  it('tells of a parking and of a forced stop', () => {
    const replica = begun('submit');
    replica.apply({ kind: 'park', gid: 'g', reason: 'secret', untilMs: START_MS + 60_000 });
    expect(said(replica)).toContain('has parked it; that is due in 60 s');
    replica.operate({ kind: 'forceStop', gid: 'g', by: 'ann', reason: 'secret' });
    expect(said(replica)).toContain('was force-stopped');
  });

  it.each([
    [
      { kind: 'tcc', confirm: 'http://a/y', cancel: 'http://a/n' },
      'cancel 02',
      2,
      ['2|1', '3|', '|3', '|'],
    ],
    [{ kind: 'xa', url: 'http://a/x' }, 'rollback 01', 0, ['|1', '|', '0|3', '1|']],
  ] as const)('follows both phases of %o', (registration, name, row, order) => {
    const type = registration.kind;
    const replica = begun('prepare', bareInput('g', { type }));
    for (const id of ['01', '02']) register(replica, id, registration);
    expect(said(replica, PAUSED)).toContain(
      'waits for its client; without a word it is rolled back in 35 s',
    );
    replica.operate({ kind: 'abort', gid: 'g', type, rollbackReason: '' });
    replica.advance('g', 'aborting', [result(row, 'unknown', DOWN)]);
    expect(said(replica)).toContain(`waits for ${name} at http://a:80, which returned 503`);
    expect(orders(replica)).toEqual(order);
  });

  it('follows a message through its check-back and its delay', () => {
    const replica = begun('prepare', {
      type: 'msg',
      queryPrepared: 'http://ap/q',
      customData: '{"delay":100}',
    });
    expect(said(replica)).toContain('the client is asked in 35 s');
    replica.nowMs += 35_000;
    expect(said(replica)).toContain('the check-back at http://ap:80, which has 3 s');
    replica.advance('g', 'prepared', [result(0, 'unknown', DOWN)]);
    expect(said(replica)).toContain(
      'its client submits or aborts it, or when the service returns 200',
    );
    replica.submit(bareInput('g', { type: 'msg' }));
    expect(said(replica)).toMatch(
      /waits for the time of its delivery; that is due in \d+ s; nothing/,
    );
  });

  it('does not blame an old callback when the workflow has recorded a step since', () => {
    const replica = new Replica();
    const transaction = bareInput('g', {
      type: 'workflow',
      queryPrepared: 'http://ap/resume',
      customData: '{"name":"buy","data":""}',
    });
    replica.operate({ kind: 'prepareWorkflow', transaction, defaults: DEFAULTS });
    replica.advance('g', 'prepared', [result(0, 'unknown', DOWN)]);
    expect(said(replica)).toContain('the callback at http://ap:80, which returned 503');
    replica.nowMs += 5_000;
    register(replica, '01', { kind: 'workflow', op: 'action', status: 'succeed' });
    expect(said(replica)).toContain('the client is called back in 10 s');
  });
});
