// A URL must be percent-encoded. A client that sends raw UTF-8 is told so.

import { expect, it } from 'vitest';
import { startHttpPort } from '../../../support/http-port.ts';

const subscribe = (topic: string): Buffer =>
  Buffer.from(
    `GET /api/dtmsvr/subscribe?topic=${topic}&url=http://a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`,
  );

it('12.54: raw UTF-8 in a URL is rejected with the fix, which then works', async () => {
  const { converse, coordinator } = await startHttpPort();
  const { statuses, text } = await converse([subscribe('订单1')]);
  expect([statuses, coordinator.requests]).toEqual([[400], []]);
  expect(text).toContain('percent-encode it');
  expect((await converse([subscribe(encodeURIComponent('订单1'))])).statuses).toEqual([200]);
  expect(coordinator.requests).toMatchObject([{ kind: 'subscribe', topic: '订单1' }]);
});
