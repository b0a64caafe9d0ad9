// On the data of an old version.

import { expect, it, onTestFinished } from 'vitest';
import { v1At } from '../../../../support/v1.ts';
import { NO_CALLS, saga } from '../../lib/client.ts';
import { Participant } from '../../lib/participant.ts';
import { openRecorded } from '../../lib/recorded-data.ts';

it('a webhook is refused until the upgrade is finalized, because a leader of 0.7 would write no events', async () => {
  const { node } = await openRecorded('0.6.0');
  const body = JSON.stringify({ name: 'ledger', url: 'http://127.0.0.1:4/' });
  const answer = await fetch(`${node.node(1).url}/v1/webhooks`, { method: 'POST', body });
  expect(await answer.text()).toContain('webhooks need cluster version 4');
});

it('before version 7, a webhook cannot be paused, and 410 is a failure like any other', async () => {
  const { node } = await openRecorded('0.11.0');
  const receiver = await Participant.start();
  onTestFinished(() => receiver.stop());
  const { url } = node.node(1);
  const v1 = v1At(url);
  const name = 'gone';
  const hook = { name, url: receiver.on('gone', { status: 410, body: '' }), gidPrefix: name };
  await v1('POST /v1/webhooks', { ...hook, attemptsMax: 1, statuses: ['succeed'] });
  await expect(v1('POST /v1/webhooks/{name}/pause', { name })).rejects.toThrow('cluster version 7');
  const body = JSON.stringify(saga(name, [NO_CALLS]));
  await fetch(`${url}/api/dtmsvr/submit`, { method: 'POST', body });
  await expect
    .poll(async () => (await v1('GET /v1/webhooks', {})).webhooks.find((one) => one.name === name))
    .toMatchObject({ paused: null, deadLetters: 1 });
});
