// Leaves a transaction in every state that dtm can store, and says how each must end.

import { expect } from 'vitest';
import type { Clients, Outcome, Send } from './clients.ts';
import type { Ledger } from './ledger.ts';

const BOTH = ['01 action', '02 action'];
const TRIED = ['01 try', '02 try'];

/** Returns what the clients of these transactions do later, when dtm is held or gone. */
export async function leaveUnfinished(clients: Clients, ledger: Ledger, send: Send) {
  const { url } = ledger;
  const later: ((via: Send) => Promise<void>)[] = [];
  const ends = (gid: string, status: Outcome['status'], effects: readonly string[] = []) =>
    clients.expected.set(gid, { status, effects: effects.toSorted() });
  const now = (route: string, body: Record<string, unknown>) => clients.ask(send, route, body);
  const then = (route: string, body: Record<string, unknown>, status = 200) =>
    later.push((via) => clients.ask(via, route, body, status));
  const headers = { branch_headers: { 'x-tenant': 'a' } };

  const sagas = {
    // On bolt, dtm itself cannot see the rows of order1 beside those of order10. If it retried
    // order1, it would end it without its second step.
    order1: [
      clients.saga('order1', [['ok'], ['down']], { ...headers, retry_interval: 600 }),
      'succeed',
      200,
    ],
    order10: [clients.saga('order10', [['ok'], ['lost']]), 'succeed', 200],
    aborting: [clients.saga('aborting', [['ok', 'down'], ['refuse'], ['ok']]), 'failed', 409],
    concurrent: [
      clients.saga('concurrent', [['lost', 'down'], ['refuse'], ['lost']], {
        custom_data: '{"concurrent":true}',
      }),
      'failed',
      409,
    ],
    succeeded: [clients.saga('succeeded', [['ok'], ['ok']], { wait_result: true }), 'succeed', 200],
    'rolled back': [clients.saga('rolled back', [['ok'], ['refuse']]), 'failed', 409],
  } as const;
  for (const [gid, [body, status, repeated]] of Object.entries(sagas)) {
    await now('submit', body);
    ends(gid, status, status === 'succeed' ? BOTH : []);
    then('submit', body, repeated);
  }
  then('submit', clients.saga('succeeded', [['ok'], ['refuse']]), 409);
  await now('submit', clients.saga('late', [['ok'], ['lost', 'down']], { timeout_to_fail: 1 }));
  ends('late', 'failed');
  const preparedSaga = clients.saga('prepared saga', [['ok'], ['ok']]);
  await now('prepare', { ...preparedSaga, retry_interval: 3_600 });
  then('submit', preparedSaga);
  ends('prepared saga', 'succeed', BOTH);

  for (const type of ['tcc', 'xa'] as const) {
    const forward = type === 'tcc' ? 'confirm' : 'commit';
    const done = [...TRIED, `01 ${forward}`, `02 ${forward}`];
    for (const route of ['submit', 'abort']) {
      const outcome = route === 'submit' ? (['succeed', done] as const) : (['failed', []] as const);
      then(route, await clients.tryAll(send, `${type} to ${route}`, type, ['ok', 'ok']));
      ends(`${type} to ${route}`, outcome[0], outcome[1]);
      const decided = await clients.tryAll(send, `${type} after ${route}`, type, ['down', 'ok']);
      await now(route, decided);
      then(route, decided);
      ends(`${type} after ${route}`, outcome[0], outcome[1]);
    }
  }

  const asking = { query_prepared: url('down'), timeout_to_fail: 1 };
  await now('prepare', clients.message('check-back', [url('ok')], asking));
  ends('check-back', 'succeed', ['00 msg', '01 action']);
  const published = clients.message('published', ['topic://orders', url('lost')]);
  await now('submit', published);
  then('submit', published);
  ends('published', 'succeed', ['01-01 action', '01-02 action', '02 action']);
  const delay = { custom_data: '{"delay":7200}' };
  await now('submit', clients.message('delayed', [url('ok')], delay));
  const delayedLater = clients.message('delayed later', [url('ok')], {
    query_prepared: url('check'),
    retry_interval: 60,
  });
  await now('prepare', delayedLater);
  await now('submit', { ...delayedLater, ...delay });
  then('submit', { ...delayedLater, ...delay });
  for (const gid of ['delayed', 'delayed later']) ends(gid, 'submitted');

  const workflow = { gid: 'workflow', trans_type: 'workflow' };
  const start = {
    ...workflow,
    query_prepared: url('check'),
    custom_data: '{"name":"order","data":"AQI="}',
  };
  await now('prepareWorkflow', start);
  const step = {
    ...workflow,
    branch_id: '01',
    op: 'action',
    status: 'succeed',
    sync: '1',
    data: 'result',
  };
  await now('registerBranch', step);
  later.push(async (via) => {
    await clients.ask(via, 'prepareWorkflow', start);
    await clients.ask(via, 'registerBranch', step);
    await clients.ask(via, 'submit', {
      ...workflow,
      req_extra: { status: 'succeed', result: 'AQI=' },
    });
  });
  ends('workflow', 'succeed');

  for (const gid of ['aborting', 'concurrent', 'late', 'rolled back']) {
    await expect
      .poll(() => ledger.callsOf(gid).map(({ op }) => op), { timeout: 60_000 })
      .toContain('compensate');
  }
  return (via: Send) => Promise.all(later.map((act) => act(via)));
}
