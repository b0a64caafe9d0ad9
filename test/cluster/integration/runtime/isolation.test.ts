// One bad service is nobody else's problem (P8): a hung target, a refused one, and idle nodes.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freshGid, SUCCESS_TEXT, saga } from '../lib/client.ts';
import { threeNodes } from '../lib/fixture.ts';
import { Participant } from '../lib/participant.ts';

const on = threeNodes('participants: { connectionsPerTargetMax: 8 }');
let hung: Participant;
beforeAll(async () => {
  hung = await Participant.start();
});
afterAll(() => hung.stop());

const HUNG_SAGAS = 100;
const SAGAS = 300;
const CLIENTS = 6;

/** Runs waited sagas against the good service, through all nodes. */
async function runGoodSagas(): Promise<void> {
  const step = { action: on.participant.url('good/a'), compensate: on.participant.url('good/c') };
  const client = async () => {
    for (let count = 0; count < SAGAS / CLIENTS; count += 1) {
      const body = saga(freshGid('good'), [step, step], { wait_result: true });
      expect((await on.client.post('submit', body)).text).toBe(SUCCESS_TEXT);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
}

describe('a slow target', () => {
  it('P8: while one target hangs, with more calls than connections, the others do not wait', async () => {
    const url = hung.on('hang', { hang: true });
    const gids = Array.from({ length: HUNG_SAGAS }, () => freshGid('hung'));
    for (const gid of gids) {
      const body = saga(gid, [{ action: url, compensate: '' }], { request_timeout: 600 });
      expect((await on.client.post('submit', body)).text).toBe(SUCCESS_TEXT);
    }
    await hung.called('hang', 8);
    // The hung calls outlast the test, so a saga that waited for one of them would not succeed.
    await runGoodSagas();
    expect(hung.callsOf('hang')).toHaveLength(8);
    await Promise.all(gids.map((gid) => on.client.post('forceStop', { gid })));
  });
});
