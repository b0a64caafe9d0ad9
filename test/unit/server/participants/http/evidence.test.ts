// A handler's verdict on its way through the node's HTTP caller.

import { expect, it } from 'vitest';
import { branchCall, callOnce } from '../../../../support/scheduler-http.ts';
import { caller, closeAfterEach, service } from './caller-fixture.ts';

closeAfterEach();

it('each response has its own verdict, also if its head is that of the last response', async () => {
  const verdicts = ['error', 'error', 'error', 'success', 'success', 'refusal'];
  const unsent = [...verdicts];
  const { origin } = await service((_, response) => {
    response.sendDate = false;
    response.setHeader('assent-barrier', 'none').setHeader('assent-verdict', unsent.shift() ?? '');
    response.end('{}');
  });
  const http = caller();
  for (const verdict of verdicts) {
    const outcome = await callOnce(http, branchCall(`${origin}/debit`));
    expect(outcome).toMatchObject({ kind: 'success', receipt: 'none' });
    expect('isSuccessDenied' in outcome).toBe(verdict !== 'success');
  }
});
