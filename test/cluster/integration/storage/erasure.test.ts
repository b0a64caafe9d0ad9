// Erasure on three real nodes: no file of any of them keeps an erased value.

import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../../src/client/index.ts';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { assent } from '../../../support/command.ts';
import { LocalCluster, until } from '../../../support/local-cluster.ts';
import { filesWith } from '../../../support/stored-bytes.ts';
import { v1At } from '../../../support/v1.ts';
import { ERROR, Participant } from '../lib/participant.ts';

const [PAYLOAD, LARGE, HEADER, LABEL, ANSWER, DETAIL] = [1, 2, 3, 4, 5, 6].map(
  (number) => `q7zk4w9x-${number}@customer.example`,
) as [string, string, string, string, string, string];
const ERASED = [PAYLOAD, LARGE, HEADER, LABEL, ANSWER, DETAIL];
const KEPT = 'someone-else@customer.example';
const CONFIG = `
retention: { vacuumMs: 60000 }
log: { segmentBytes: 8388608, ballastBytes: 0 }
alerts: { retryLimit: 1, quietMs: 100 }
`;

it('VA3, EA2: removes the bytes from a quiet cluster, and from a node that was down', {
  timeout: 300_000,
}, async () => {
  const cluster = await LocalCluster.create({ nodes: 3, extraConfig: CONFIG });
  const service = await Participant.start();
  onTestFinished(async () => {
    await cluster.destroy();
    await service.stop();
  });
  await cluster.startAll();
  const { url } = cluster.node(1);
  const [v1, client] = [
    v1At(url),
    createClient({ endpoints: [url], withoutReceipts: [service.url('')] }),
  ];
  await v1('POST /v1/webhooks', { name: 'down', url: service.on('hook', ERROR) });
  const compensate = service.on('undo', {});
  const submit = (gid: string, action: string, payload: object, label = LABEL) =>
    client
      .saga({
        gid,
        labels: { customer: label },
        branchHeaders: label === LABEL ? { who: HEADER } : {},
      })
      .add({ action, compensate, payload })
      .submit();
  const fine = service.on('fine', {});
  const refuses = service.on('refuses', { status: 409, body: ANSWER });
  await submit('small', fine, { email: PAYLOAD });
  await submit('large', fine, { email: LARGE, padding: 'x'.repeat(400_000) });
  await submit('declined', refuses, {});
  await submit('stopped', service.on('broken', { status: 500, body: DETAIL }), {});
  await submit('kept', fine, { email: KEPT }, 'other');
  await until('an alert', 30_000, async () => (await v1('GET /v1/alerts')).alerts[0]);
  await v1('POST /v1/transactions/{gid}/force-stop', { gid: 'stopped' });
  // The session of the node keeps this refusal, which quotes the service.
  await expect(submit('declined', refuses, {})).rejects.toThrow(ANSWER);
  const directories = cluster.nodes.map(({ directory }) => `${directory}/data`);
  const missing = (directory: string) => ERASED.filter((text) => !filesWith(directory, text)[0]);
  await expect.poll(() => directories.flatMap(missing), { timeout: 30_000 }).toEqual([]);
  await cluster.stop(3);
  await cluster.leader();

  const erase = `txn erase --label customer=${LABEL} --yes --endpoints ${url}`;
  const first = await assent(`${erase} --json`);
  expect(first.code).toBe(8);
  const { count, families } = JSON.parse(first.stdout) as ResponseOf<'POST /v1/erasures'>;
  expect(count).toBe(3);
  expect(families.flatMap(({ obstacle }) => obstacle ?? [])).toMatchObject([
    { gid: 'stopped', kind: 'needs_force' },
  ]);
  expect(await assent(`${erase} --force`)).toMatchObject({ code: 0 });
  await cluster.start(3);
  await expect
    .poll(() => directories.flatMap((one) => filesWith(one, ...ERASED)), {
      timeout: 120_000,
      interval: 2_000,
    })
    .toEqual([]);

  for (const { id } of cluster.nodes) await cluster.stop(id);
  for (const directory of directories) {
    expect(filesWith(directory, ...ERASED)).toEqual([]);
    expect(filesWith(directory, KEPT)).not.toEqual([]);
  }
  await cluster.startAll();
  expect((await v1('GET /v1/transactions')).transactions.map(({ gid }) => gid)).toEqual(['kept']);
  await expect(submit('small', fine, {})).rejects.toMatchObject({ ending: 'succeeded' });
  const { records } = await v1('GET /v1/audit', { action: 'txn.erase' });
  expect(records.map(({ after }) => after)).toContainEqual({ gids: ['stopped'], force: true });
});
