// A call without its `await`: the function returns before the call has ended, or without noticing that it
// failed. Nothing of that may become a success.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MongoBarrier } from '../../../src/client/barrier/mongodb.ts';
import {
  type AssentClient,
  type Branch,
  createClient,
  FailureError,
  serveBranch,
} from '../../../src/client/index.ts';
import {
  type FakeServer,
  type Reply,
  refusal,
  SUCCESS,
  startServer,
  stopServers,
} from './lib/fake-dtm.ts';
import { MemoryMongo } from './lib/memory-mongo.ts';

let dtm: FakeServer;
let service: FakeServer;
let client: AssentClient;
const unhandled: unknown[] = [];
const note = (error: unknown) => void unhandled.push(error);

beforeEach(async () => {
  process.on('unhandledRejection', note);
  dtm = await startServer(({ route }) =>
    route === 'prepareWorkflow'
      ? { body: { progresses: [], transaction: { status: 'prepared' } } }
      : SUCCESS,
  );
  service = await startServer(({ route }) => replies[route] ?? SUCCESS);
  client = createClient({ endpoints: [dtm.url], withoutReceipts: [service.url] });
});
afterEach(async () => {
  await stopServers();
  process.off('unhandledRejection', note);
  expect(unhandled.splice(0)).toEqual([]);
});

const replies: Readonly<Record<string, Reply>> = {
  '/refused': refusal('no money'),
  '/silent': { hang: true },
};
/** Only a call that is never answered may run out of time. */
const clientFor = (route: string, branchTimeoutMs = 50) =>
  route === '/silent'
    ? createClient({ endpoints: [dtm.url], withoutReceipts: [service.url], branchTimeoutMs })
    : client;
const branch = (route: string) => ({
  try: service.url + route,
  confirm: 'http://svc/confirm',
  cancel: 'http://svc/cancel',
});
const missing = {
  code: 'USAGE',
  message: expect.stringContaining('an `await` is missing') as string,
};

describe('a try that nobody waits for', () => {
  it.each(['/refused', '/silent', '/fine'])('is never confirmed: %s', async (route) => {
    const run = clientFor(route).tcc(
      async (tcc) => {
        void tcc.callBranch(branch(route));
      },
      { waitResult: true },
    );
    await expect(run).rejects.toMatchObject(missing);
    // The branch is registered before the abort: whatever its try did is cancelled.
    expect(dtm.routes).toEqual(['prepare', 'registerBranch', 'abort', 'query']);
  });

  it('is never confirmed when another one was waited for, before or after it', async () => {
    const second = client.tcc(async (tcc) => {
      await tcc.callBranch(branch('/fine'));
      void tcc.callBranch(branch('/refused'));
    });
    await expect(second).rejects.toMatchObject(missing);
    const first = client.tcc(async (tcc) => {
      const refused = tcc.callBranch(branch('/refused'));
      await expect.poll(() => service.routes).toContain('/refused');
      await tcc.callBranch(branch('/fine'));
      return typeof refused;
    });
    await expect(first).rejects.toMatchObject(missing);
    expect(dtm.routes).not.toContain('submit');
  });

  it('is not made at all after the function has ended', async () => {
    const late: (() => Promise<unknown>)[] = [];
    await client.tcc(async (tcc) => {
      late.push(async () => tcc.callBranch(branch('/fine')));
    });
    await expect(late[0]?.()).rejects.toMatchObject(missing);
    expect(service.received).toEqual([]);
  });

  it('is never confirmed when its failure was caught', async () => {
    const run = client.tcc(async (tcc) => {
      await tcc.callBranch(branch('/refused')).catch(() => undefined);
    });
    await expect(run).rejects.toThrow('must not return after the try of a branch');
    expect(dtm.routes.slice(-2)).toEqual(['abort', 'query']);
  });

  it('ends before the abort that follows the failure of another one', async () => {
    const run = clientFor('/silent', 1_000).tcc((tcc) =>
      Promise.all([tcc.callBranch(branch('/refused')), tcc.callBranch(branch('/silent'))]),
    );
    await expect(run).rejects.toBeInstanceOf(FailureError);
    expect(dtm.routes.slice(-2)).toEqual(['abort', 'query']);
  });

  it('is no mistake when all are waited for together', async () => {
    await client.tcc((tcc) =>
      Promise.all([tcc.callBranch(branch('/a')), tcc.callBranch(branch('/b'))]),
    );
    expect(dtm.routes.at(-1)).toBe('submit');
  });
});

describe('an action of XA that nobody waits for', () => {
  it.each(['/refused', '/silent', '/fine'])('is never committed: %s', async (route) => {
    const run = clientFor(route).xa(async (xa) => {
      void xa.callBranch({ url: service.url + route });
    });
    await expect(run).rejects.toMatchObject(missing);
    expect(dtm.routes).toEqual(['prepare', 'abort']);
  });
});

describe('a step of a workflow that nobody waits for', () => {
  it.each(['/refused', '/silent', '/fine'])('lets the workflow not succeed: %s', async (route) => {
    const workflows = clientFor(route)
      .workflows({ callback: 'http://me' })
      .register('w', async (run) => {
        void run.newBranch().call({ url: service.url + route });
        return 'done';
      });
    await expect(workflows.execute('w', 'g')).rejects.toMatchObject(missing);
    expect(dtm.routes).not.toContain('submit');
  });

  it('is not on record as committed', async () => {
    const workflows = client.workflows({ callback: 'http://me' }).register('w', async (run) => {
      const step = run.newBranch();
      step.onCommit(async (committed) => {
        void step.callInPhase2(committed, { url: `${service.url}/refused` });
      });
      return 'done';
    });
    await expect(workflows.execute('w', 'g')).rejects.toMatchObject(missing);
    expect(dtm.routes).toEqual(['prepareWorkflow']);
  });
});

describe('a local transaction that nobody waits for', () => {
  const barrier = () => new MongoBarrier(new MemoryMongo(), 'dtm_barrier.barrier');
  const poor = () => Promise.reject(new FailureError('no money'));

  it('lets no branch succeed', async () => {
    const query = '/x?gid=g&trans_type=saga&branch_id=01&op=action';
    const serve = (work: (served: Branch) => void) =>
      serveBranch(query, async (served) => work(served));
    const { status, body } = await serve((served) => void barrier().call(served, poor));
    expect([status, body]).toEqual([500, expect.stringContaining('an `await` is missing')]);
  });
});
