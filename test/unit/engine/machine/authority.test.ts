// The leader checks again who asks, whatever the node has let through, and audits what operators do with dtm's operations.

import { describe, expect, it } from 'vitest';
import {
  type Actor,
  AUDIT_LOG,
  LOGINS,
  type OperationRequest,
  type Role,
} from '../../../../src/engine/machine/index.ts';
import { DEFAULTS, Replica, START_MS, sagaInput } from './fixtures.ts';

function person(role: Role, more: Partial<Actor> = {}): Actor {
  return { method: 'jwt', name: role, roles: [role], address: '10.0.0.9', ...more };
}
function directive(name: string, input: unknown, actor = person('admin')): OperationRequest {
  return { kind: 'directive', name, input: JSON.stringify(input), actor, reason: '' };
}
function by(actor: Actor, request: OperationRequest): OperationRequest {
  return { ...request, asker: { actor, reason: 'why' } };
}

const SUBMIT = { kind: 'submit', transaction: sagaInput('a-1', 1), defaults: DEFAULTS } as const;
const STOP = { kind: 'forceStop', gid: 'a-1', by: '', reason: '' } as const;
const ANONYMOUS: Actor = { method: 'anonymous', name: 'anonymous', roles: [], address: '10.0.0.9' };

describe('the leader', () => {
  it.each([
    ['a submit of an operator', by(person('operator'), SUBMIT)],
    ['a gid of another service', by(person('service', { gidPrefix: 'b-' }), SUBMIT)],
    ['a forced stop of a viewer', by(person('viewer'), STOP)],
    ['an anonymous release', by(ANONYMOUS, { kind: 'releaseQuarantine' })],
    ['an anonymous directive', directive('changeSettings', { basedOn: 0, values: {} }, ANONYMOUS)],
    ['a token of an operator', directive('changeToken', {}, person('operator'))],
    [
      'an egress policy of an operator',
      directive(
        'changeSettings',
        { basedOn: 0, values: { 'egress.allow': '*' } },
        person('operator'),
      ),
    ],
  ])('refuses %s', (_what, request) => {
    expect(new Replica().operate(request)).toMatchObject({ kind: 'error', code: 'FORBIDDEN' });
  });

  it.each(['expired', 'been revoked', 'been rotated'])(
    'refuses a token that has %s, of which the node may not know',
    (end) => {
      const replica = new Replica();
      const token = (hash: string) => ({
        name: 'service',
        role: 'service',
        secrets: [{ hash, expiresAtMs: START_MS + 1 }],
      });
      const change = (basedOn: string | null, next: object | null) =>
        replica.operate(directive('changeToken', { name: 'service', basedOn, token: next }));
      const actor = person('service', { method: 'token', secretHash: 'first' });
      change(null, token('first'));
      expect(change(null, token('rival'))).toMatchObject({ code: 'NOT_POSSIBLE' });
      expect(replica.operate(by(actor, SUBMIT)).kind).toBe('success');
      if (end === 'expired') replica.nowMs += 1;
      else change('first', end === 'been revoked' ? null : token('second'));
      const note = (outcome: string) =>
        directive('note', { action: 'a', subject: '', outcome }, actor);
      expect(replica.operate(by(actor, SUBMIT))).toMatchObject({ code: 'UNAUTHENTICATED' });
      expect(replica.operate(note('begun'))).toMatchObject({ code: 'UNAUTHENTICATED' });
      expect(replica.operate(note('failed')).kind).toBe('success');
    },
  );

  it('ends the oldest logins of whoever has many, and not those of others', () => {
    const replica = new Replica();
    const logIn = (loginHash: string, role: Role) =>
      replica.operate(directive('logIn', { loginHash, expiresAtMs: START_MS + 1 }, person(role)));
    logIn('other', 'viewer');
    for (let at = 0; at < 25; at += 1) logIn(String(at), 'admin');
    expect(LOGINS.names(replica.state).slice(0, 2)).toEqual(['other', '5']);
    expect(replica.operate(by(person('admin', { loginHash: '4' }), SUBMIT))).toMatchObject({
      code: 'UNAUTHENTICATED',
    });
  });

  it('audits a change with its before and after, and neither a repetition nor the work of a service', () => {
    const replica = new Replica();
    const subscription = { topic: 't', url: 'http://u:p@a/b?key=1', remark: '' };
    replica.operate(by(person('service'), { ...SUBMIT, kind: 'prepare' }));
    replica.operate({ ...SUBMIT, asker: { actor: person('admin'), reason: '', isRescue: true } });
    replica.apply({
      kind: 'postpone',
      gid: 'a-1',
      expectStatus: 'submitted',
      untilMs: START_MS + 9,
    });
    const requests: readonly OperationRequest[] = [
      { kind: 'resetNextCronTime', gids: ['a-1'], mustExist: true },
      STOP,
      { kind: 'subscribe', ...subscription },
      { kind: 'unsubscribe', ...subscription },
      { kind: 'deleteTopic', topic: 't' },
    ];
    for (const request of requests.flatMap((one) => [one, one]))
      replica.operate(by(ANONYMOUS, request));
    const { last } = AUDIT_LOG.bounds(replica.state);
    expect(
      Array.from({ length: last }, (_, at) => AUDIT_LOG.get(replica.state, at + 1)),
    ).toMatchObject([
      {
        action: 'quarantine.submit',
        before: { status: 'prepared' },
        after: { status: 'submitted' },
      },
      { action: 'txn.retry', before: { dueMs: START_MS + 9 }, after: { dueMs: START_MS } },
      {
        action: 'txn.force-stop',
        subject: 'a-1',
        actor: ANONYMOUS,
        reason: 'why',
        after: { status: 'failed' },
      },
      { action: 'topic.subscribe', before: null, after: { urls: ['http://a/b'] } },
      { action: 'topic.unsubscribe', before: { subscribers: 1 }, after: { subscribers: 0 } },
      { action: 'topic.delete', subject: 't', after: null },
    ]);
  });
});
