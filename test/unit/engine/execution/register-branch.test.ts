// The registration of TCC and XA branches, and what could never be called. Names begin with the
// number of the statement in docs/internals/protocol.md that they check.

import { describe, expect, test } from 'vitest';
import { BRANCH_ID_BYTES_MAX } from '../../../../src/engine/execution/operations.ts';
import {
  REGISTERED_BYTES_MAX,
  REGISTERED_ROWS_MAX,
} from '../../../../src/engine/patterns/registered-rows.ts';
import { definitionKey, stateKey } from '../../../../src/engine/state/index.ts';
import { encodeDefinition, encodeState } from '../../../../src/engine/state/record-codec.ts';
import type { Protocol, Registration } from '../../../../src/engine/transaction/index.ts';
import { bytes, Replica, sagaInput } from '../machine/fixtures.ts';
import {
  abort,
  bare,
  finish,
  type Kind,
  message,
  prepared,
  register,
} from './two-phase-fixtures.ts';

describe('registerBranch', () => {
  test.each(['tcc', 'xa'] as const)(
    '12.11: the same content again is a success and changes nothing (%s) (TQ2)',
    (type) => {
      const replica = prepared(type);
      const before = replica.get('g');
      replica.nowMs += 100;
      expect(register(replica, type, '01')).toMatchObject({
        kind: 'success',
        status: 'prepared',
      });
      expect(replica.get('g')).toEqual(before);
    },
  );

  test.each([
    ['tcc', { payload: bytes('{}') }],
    ['tcc', { registration: { kind: 'tcc', confirm: 'http://s01/ok', cancel: '' } }],
    ['tcc', { registration: { kind: 'tcc', confirm: '', cancel: 'http://s01/undo' } }],
    ['xa', { registration: { kind: 'xa', url: 'http://other/xa' } }],
    ['xa', { payload: bytes('x') }],
  ] as const)(
    '12.11: different content is a failure and changes nothing (%s, %#)',
    (type, more) => {
      const replica = prepared(type);
      const before = replica.get('g');
      expect(message(register(replica, type, '01', more))).toBe(
        'failure: branch 01 is registered with different content. FAILURE',
      );
      expect(replica.get('g')).toEqual(before);
    },
  );

  test('5.2.7, 11.32: nested and oddly padded ids are opaque', () => {
    const replica = prepared('tcc');
    for (const branchId of ['0201', '10', '1', '01-01', '支店', ' ']) {
      expect(message(register(replica, 'tcc', branchId))).toBe('success');
    }
    expect(replica.get('g').definition.branches).toHaveLength(16);
  });

  test('5.2.5: empty URLs and an empty payload are accepted', () => {
    const replica = new Replica();
    replica.prepare(bare('tcc'));
    const empty = { registration: { kind: 'tcc', confirm: '', cancel: '' }, payload: bytes('') };
    expect(message(register(replica, 'tcc', '01', empty as never))).toBe('success');
    expect(message(register(replica, 'tcc', '01', empty as never))).toBe('success');
    const { definition } = replica.get('g');
    expect(definition.branches.map(({ payload }) => payload)).toEqual([undefined, undefined]);
  });

  const notFound = 'failure: no trans with gid: g status: prepared found FAILURE';

  test('1.4: an unknown gid is a failure with dtm’s text', () => {
    expect(message(register(new Replica(), 'tcc', '01'))).toBe(notFound);
  });

  test.each(['submitted', 'succeed', 'aborting', 'failed'] as const)(
    '5.9.5: of one that is %s it is a failure with dtm’s text, known or not (TQ1)',
    (status) => {
      const replica = prepared('tcc');
      if (status === 'submitted' || status === 'succeed') replica.submit(bare('tcc'));
      else abort(replica, 'tcc');
      if (status === 'succeed' || status === 'failed') finish(replica);
      expect(replica.get('g').state.status).toBe(status);
      expect(message(register(replica, 'tcc', '03'))).toBe(notFound);
      expect(message(register(replica, 'tcc', '01'))).toBe(notFound);
    },
  );

  test.each([
    ['tcc', 'xa'],
    ['xa', 'tcc'],
    ['saga', 'tcc'],
    ['saga', 'xa'],
  ] as const)('12.12: a prepared %s takes no branch of %s', (stored, stated) => {
    const replica = new Replica();
    replica.prepare(stored === 'saga' ? sagaInput('g', 1) : bare(stored));
    const before = replica.get('g');
    expect(message(register(replica, stated, '01'))).toBe(notFound);
    expect(replica.get('g')).toEqual(before);
  });

  test('impossible branch ids are refused, and are no answer about the transaction', () => {
    const replica = prepared('tcc');
    const longest = '1'.repeat(BRANCH_ID_BYTES_MAX);
    expect(message(register(replica, 'tcc', longest))).toBe('success');
    expect(message(register(replica, 'tcc', `${longest}1`))).toBe(
      'error: branch_id is longer than 1024 bytes',
    );
    expect(message(register(replica, 'tcc', ''))).toBe('error: branch_id is empty');
  });

  test('P8: rows are bounded, and the bound is a clear error', () => {
    const replica = prepared('xa');
    const { definition, state } = replica.get('g');
    const repeat = <T>(rows: readonly T[]): T[] =>
      Array.from({ length: REGISTERED_ROWS_MAX / 4 }, () => rows)
        .flat()
        .slice(2);
    const full = { ...definition, branches: repeat(definition.branches) };
    const rows = { ...state, branches: repeat(state.branches) };
    replica.state.values.set(definitionKey('g'), encodeDefinition(full));
    replica.state.values.set(stateKey('g'), encodeState(rows));
    expect(message(register(replica, 'xa', '03'))).toBe('success');
    expect(message(register(replica, 'xa', '04'))).toBe(
      'error: branches: a transaction has at most 4096 rows, 4096 are registered',
    );
    expect(message(register(replica, 'xa', '03'))).toBe('success');
  });

  test('P8: the bound on rows is that of the request, so that no two nodes disagree', () => {
    const replica = prepared('tcc');
    expect(message(register(replica, 'tcc', '03', { rowsMax: 5 }))).toBe(
      'error: branches: a transaction has at most 5 rows, 4 are registered',
    );
    expect(message(register(replica, 'tcc', '03', { rowsMax: 6 }))).toBe('success');
  });

  test('P8: bytes are bounded, and the bound is a clear error', () => {
    const replica = prepared('tcc');
    const payload = new Uint8Array(REGISTERED_BYTES_MAX);
    expect(message(register(replica, 'tcc', '03', { payload }))).toMatch(
      /^error: branches: a transaction has at most 4194304 bytes of registered branches/,
    );
    expect(message(register(replica, 'tcc', '03'))).toBe('success');
  });

  test('11.12: rows of one entry keep the order of their registration', () => {
    const replica = prepared('tcc');
    register(replica, 'tcc', '0101');
    register(replica, 'tcc', '03');
    const ids = replica.get('g').definition.branches.map(({ branchId }) => branchId);
    expect(ids).toEqual(['01', '01', '02', '02', '0101', '0101', '03', '03']);
  });
});

describe('what could never be called', () => {
  const JSON_RPC = 'http://a/rpc?method=Confirm';
  const GRPC = 'a:1/bank.Bank/Confirm';

  function added(type: Kind, protocol: Protocol | undefined, url: string, data = ''): string {
    const replica = new Replica();
    replica.prepare(bare(type, { protocol }));
    const given: Registration =
      type === 'tcc' ? { kind: 'tcc', confirm: url, cancel: '' } : { kind: 'xa', url };
    const answer = register(replica, type, '01', { registration: given, payload: bytes(data) });
    expect(replica.get('g').definition.branches).toHaveLength(answer.kind === 'success' ? 2 : 0);
    return message(answer);
  }

  test.each(['tcc', 'xa'] as const)(
    '12.13: a branch of gRPC is no branch of a %s that is called by HTTP',
    (type) => {
      for (const protocol of [undefined, 'http'] as const) {
        expect(added(type, protocol, GRPC)).toBe(
          `error: branch 01: ${GRPC} is not called by HTTP, but the protocol of the transaction is http`,
        );
      }
      expect(added(type, 'grpc', GRPC)).toBe('success');
      expect(added(type, 'grpc', 'http://a/confirm')).toBe('success');
      expect(added(type, 'json-rpc', GRPC)).toBe('success');
    },
  );

  test('12.13: data that is sent by JSON-RPC must be JSON (TQ4)', () => {
    expect(added('tcc', 'json-rpc', JSON_RPC, 'amount=30')).toBe(
      'error: branch 01: its data must be JSON to be sent by JSON-RPC',
    );
    expect(added('tcc', 'json-rpc', JSON_RPC, '{"amount":30}')).toBe('success');
    expect(added('tcc', 'json-rpc', JSON_RPC)).toBe('success');
    expect(added('tcc', 'json-rpc', 'http://a/confirm', 'amount=30')).toBe('success');
    expect(added('tcc', 'http', JSON_RPC, 'amount=30')).toBe('success');
    // It is sent without its data.
    expect(added('xa', 'json-rpc', JSON_RPC, 'amount=30')).toBe('success');
  });

  test('12.13: a submit cannot name a protocol that does not reach the branches', () => {
    const submitted = (from: Protocol, url: string, to: Protocol | undefined): string => {
      const replica = new Replica();
      replica.prepare(bare('tcc', { protocol: from }));
      const given: Registration = { kind: 'tcc', confirm: url, cancel: url };
      register(replica, 'tcc', '01', { registration: given, payload: bytes('{}') });
      const answer = message(replica.submit(bare('tcc', { protocol: to })));
      const { definition, state } = replica.get('g');
      expect(state.status).toBe(answer === 'success' ? 'submitted' : 'prepared');
      expect(definition.protocol).toBe(answer === 'success' ? (to ?? from) : from);
      return answer;
    };
    expect(submitted('grpc', GRPC, 'http')).toContain(`error: protocol: ${GRPC} is not called by`);
    expect(submitted('http', JSON_RPC, 'json-rpc')).toBe(
      `error: protocol: ${JSON_RPC} was given to be called by http, and not by JSON-RPC`,
    );
    expect(submitted('grpc', GRPC, undefined)).toBe('success');
    expect(submitted('grpc', GRPC, 'json-rpc')).toBe('success');
    expect(submitted('http', 'http://a/confirm', 'grpc')).toBe('success');
    expect(submitted('grpc', 'http://a/confirm', 'http')).toBe('success');
  });

  test('12.13: a branch without a URL to cancel does not keep a submit from naming JSON-RPC', () => {
    const replica = new Replica();
    replica.prepare(bare('tcc', { protocol: 'http' }));
    const given: Registration = { kind: 'tcc', confirm: 'http://a/confirm', cancel: '' };
    register(replica, 'tcc', '01', { registration: given, payload: bytes('{}') });
    expect(message(replica.submit(bare('tcc', { protocol: 'json-rpc' })))).toBe('success');
  });
});
