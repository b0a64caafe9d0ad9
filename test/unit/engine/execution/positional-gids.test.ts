import { expect, it } from 'vitest';
import { POSITIONAL_GID_EXISTS } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica, sagaInput } from '../machine/fixtures.ts';
import { WithHistory } from '../machine/history-fixtures.ts';

const AT_POSITION = { options: { extensions: { positionalGid: 'old' } } };
const REJECTED = {
  kind: 'error',
  code: POSITIONAL_GID_EXISTS,
  message: expect.stringContaining('old') as string,
};

it('PX1: nothing starts beside the transaction of its position', () => {
  const node = new Replica();
  node.submit(sagaInput('old', 1));
  const workflow = bareInput('own', {
    type: 'workflow',
    queryPrepared: 'http://app/',
    ...AT_POSITION,
  });
  const message = bareInput('own.attempt', { type: 'msg', queryPrepared: 'http://app/' });
  const start = sagaInput('own', 1, AT_POSITION);
  expect([
    node.submit(start),
    node.prepare(bareInput('own', { type: 'tcc', ...AT_POSITION })),
    node.operate({
      kind: 'startWorkflow',
      transaction: workflow,
      defaults: DEFAULTS,
      run: 'a',
      events: [],
    }),
    node.operate({ kind: 'prepareStart', transaction: message, start, defaults: DEFAULTS }),
  ]).toEqual(Array(4).fill(REJECTED));
});

it('PX1: a gid that is only remembered counts too', () => {
  const node = new WithHistory().expire(0);
  node.finish('old', { options: { extensions: { gidRetentionMs: 90 * DAY_MS } } });
  node.nowMs += 4 * DAY_MS;
  node.expire(node.nowMs);
  expect(node.submit(sagaInput('own', 1, AT_POSITION))).toEqual(REJECTED);
});

it('a start under the positional gid itself is a repeat', () => {
  const node = new Replica();
  node.submit(sagaInput('old', 1));
  expect(node.submit(sagaInput('old', 1, AT_POSITION)).kind).toBe('success');
});

it('a free position is neither stored nor compared', () => {
  const [node, plain] = [new Replica(), new Replica()];
  node.submit(sagaInput('own', 1, AT_POSITION));
  plain.submit(sagaInput('own', 1));
  expect(node.get('own')).toEqual(plain.get('own'));
  node.submit(sagaInput('old', 1));
  expect(node.submit(sagaInput('own', 1, AT_POSITION)).kind).toBe('success');
});

it('the error advises only letting the earlier program finish', () => {
  const node = new Replica();
  node.submit(sagaInput('old', 1));
  const error = JSON.stringify(node.submit(sagaInput('own', 1, AT_POSITION)));
  expect(error).toContain('let the earlier version of the program finish');
  expect(error).not.toMatch(/\bpass\b/);
});
