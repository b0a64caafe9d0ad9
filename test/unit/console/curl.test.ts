import { expect, it } from 'vitest';
import { curlOf } from '../../../console/src/pages/transaction/curl.ts';
import type { Detail, Row } from '../../../console/src/pages/transaction/model.ts';

const ROW = { url: 'http://bank.test/pay', branchId: '01', op: 'action', payload: null } as Row;
const lineWith = (headers: Record<string, string>) =>
  curlOf({ gid: 'g', type: 'saga', data: { headers } } as Detail, ROW);

it('the curl of a call has the headers of its transaction', () => {
  expect(lineWith({ Note: 'a' })).toContain("-H 'note: a'");
});

it.each([
  ['reads a file', '@secrets', 'a'],
  ['begins a second request', 'note', 'a\r\n\r\nGET / HTTP/1.1'],
  ['names another host', 'Host', 'admin.test'],
])('the curl of a call has no header that %s', (_, name, value) => {
  expect(lineWith({ [name]: value })).toBe(lineWith({}));
});
