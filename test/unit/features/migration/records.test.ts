// A record from dtm's store passes the rules for a client's request.

import { expect, it } from 'vitest';
import { recordOf } from '../../../../src/cli/migration/json-records.ts';
import { checkedRecord } from '../../../../src/features/migration/records.ts';
import { TransactionInputs } from '../../../../src/server/dtm/index.ts';
import { inputLimits } from '../../../../src/server/dtm/input-defaults.ts';
import { policyWith } from '../../../support/guarded-callers.ts';

function check(fields: object, url = 'http://bank.test/in') {
  const { egress, settings } = policyWith({ 'egress.deny': 'denied.test' });
  const record = recordOf(
    'g',
    JSON.stringify({ trans_type: 'msg', status: 'prepared', ...fields }),
    [JSON.stringify({ branch_id: '01', op: 'action', status: 'prepared', url })],
  );
  const inputs = new TransactionInputs(inputLimits(settings.current));
  return checkedRecord(record, { egress, inputs });
}

it('applies the egress policy to what may still be called', () => {
  expect(() => check({}, 'http://denied.test')).toThrow('the URL of branch 01');
  expect(() => check({ query_prepared: 'http://denied.test' })).toThrow('query_prepared');
  expect(check({ status: 'succeed' }, 'http://denied.test').status).toBe('succeed');
});

it("keeps dtm's options, and the headers that old versions passed through", () => {
  const { options } = check({
    options: '{"timeout_to_fail":600,"branch_headers":{"a":"own"}}',
    ext_data: '{"headers":{"a":"passed","b":"passed"}}',
  });
  expect(options).toMatchObject({ timeoutToFailS: 600, branchHeaders: { a: 'own', b: 'passed' } });
});
