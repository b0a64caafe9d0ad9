// The requests that dtm's admin page made when dtm-admin.ts ran it, and what it reads from their answers (docs/internals/protocol.md §1.6).
// A browser sends them here too, because a node judges browsers more strictly than programs.

import { expect, it } from 'vitest';
import { open, stage } from './lib/harness.ts';

const TEXT: unknown = expect.any(String);

it("the requests of dtm's admin page list, show, retry and stop transactions, and keep topics", async () => {
  const service = await stage.service();
  const url = `${service.url}/pay`;
  service.fail({ status: 503 });
  await stage.seed.sagas('dtm-admin', 11, [url]);
  await expect
    .poll(
      async () =>
        (await stage.v1('GET /v1/stuck')).groups.find(({ target }) => target === service.url)
          ?.count,
    )
    .toBe(11);
  const page = await open('/api/ping');
  const ask = (method: string, path: string, gid?: string) =>
    page.evaluate(
      async ([route, init]) => {
        const response = await fetch(`/api/dtmsvr/${route}`, init);
        if (!response.ok) throw new Error(`${route}: ${await response.text()}`);
        return (await response.json()) as { next_position: string; transactions: unknown[] };
      },
      [
        path,
        {
          method,
          ...(gid && {
            body: JSON.stringify({ gid }),
            headers: { 'content-type': 'application/json' },
          }),
        },
      ] as const,
    );
  const search = (position: string, gid: string, status: string) =>
    ask(
      'GET',
      `all?position=${encodeURIComponent(position)}&gid=${gid}&status=${status}&transType=&createTimeStart=&createTimeEnd=&limit=10`,
    );

  expect(await ask('GET', 'version')).toEqual({ version: TEXT });
  const first = await ask('GET', 'all?current=1&limit=10');
  expect(first.transactions).toHaveLength(10);
  const [eleventh] = (await search(first.next_position, '', '')).transactions;
  expect(eleventh).toMatchObject({ gid: TEXT });
  expect(first.transactions).not.toContainEqual(eleventh);
  const transaction = {
    gid: 'dtm-admin-1',
    trans_type: 'saga',
    status: 'submitted',
    protocol: 'http',
    create_time: TEXT,
    update_time: TEXT,
    next_cron_time: TEXT,
  };
  expect(await search('', 'dtm-admin-1', 'submitted')).toMatchObject({
    transactions: [transaction],
    next_position: '',
  });
  expect(await ask('GET', 'query?gid=dtm-admin-1')).toMatchObject({
    transaction,
    branches: [{ op: 'compensate' }, { branch_id: '01', op: 'action', status: 'prepared', url }],
  });

  await ask('POST', 'forceStop', 'dtm-admin-1');
  expect(await ask('GET', 'query?gid=dtm-admin-1')).toMatchObject({
    transaction: { status: 'failed' },
  });
  service.heal();
  await ask('POST', 'resetNextCronTime', 'dtm-admin-2');
  await expect
    .poll(() => ask('GET', 'query?gid=dtm-admin-2'))
    .toMatchObject({ transaction: { status: 'succeed' } });

  // This name is on the first page, whatever topics other tests have made.
  const topic = '!dtm-admin';
  const topics = async () =>
    JSON.stringify(await ask('GET', 'scanKV?current=1&limit=10&cat=topics'));
  await ask('GET', `subscribe?topic=${topic}&url=${encodeURIComponent(url)}&remark=`);
  expect(await topics()).toContain(
    `"k":"${topic}","v":${JSON.stringify(JSON.stringify([{ url, remark: '' }]))}`,
  );
  await ask('GET', `unsubscribe?topic=${topic}&url=${encodeURIComponent(url)}`);
  expect(await topics()).toContain(`"k":"${topic}","v":"[]"`);
  await ask('DELETE', `topic/${topic}`);
  expect(await topics()).not.toContain(topic);
});
