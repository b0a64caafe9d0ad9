// Each safe behaviour is on, unless its single option turns it off.

import { describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import {
  AssentClient,
  branchHandler,
  createClient,
  createRouter,
  createWorkflow,
  FailureError,
  type Workflow,
} from '../../../src/client/index.ts';
import { type MemoryCluster, startMemoryCluster } from '../../../src/testing/cluster.ts';
import type { TestClientOptions } from '../../../src/testing/index.ts';
import { WITH_KEY } from '../../support/outcomes.ts';
import { operatorOf } from './typed-workflows/operator.ts';

const RECEIPT = { 'assent-barrier': 'none' };

/** `http://bank/bare…` sends no receipt, `/late…` sends one from its second response on, and `/flaky…` fails twice. */
class World {
  readonly cluster: MemoryCluster;
  readonly #options: TestClientOptions;
  readonly client: AssentClient;

  constructor(cluster: MemoryCluster, options: TestClientOptions) {
    this.cluster = cluster;
    this.#options = options;
    this.client = this.newClient();
    cluster.serve('http://bank', ({ url }) => {
      const { pathname } = new URL(url);
      const count = this.calls(pathname);
      if (pathname.startsWith('/flaky') && count <= 2)
        return new Response('', { status: 503, headers: RECEIPT });
      const isBare = pathname.startsWith('/bare') || (pathname.startsWith('/late') && count === 1);
      return Response.json(
        {},
        { status: pathname === '/no' ? 409 : 200, headers: isBare ? {} : RECEIPT },
      );
    });
  }

  static async start(options: TestClientOptions = {}): Promise<World> {
    const cluster = await startMemoryCluster();
    onTestFinished(() => cluster.close());
    return new World(cluster, options);
  }

  newClient(more: TestClientOptions = {}): AssentClient {
    return this.cluster.newClient({ ...this.#options, ...more, onHiddenError: () => undefined });
  }

  calls(path: string): number {
    return this.cluster.calls.filter(({ url }) => url === `http://bank${path}`).length;
  }

  deploy(workflows: readonly Workflow[], client = this.client) {
    const worker = client.worker({ callback: 'http://app/callback', workflows });
    this.cluster.serve(
      'http://app',
      createRouter({ '/callback': worker }, { signature: false }).fetch,
    );
    return worker;
  }

  /** Gives everything an hour, and returns the status of `g`. */
  async after(work: PromiseLike<unknown>): Promise<string | undefined> {
    await this.cluster.run(Promise.resolve(work).catch(() => undefined));
    await this.cluster.skip('1h');
    return await this.cluster.run(this.client.queryStatus('g'));
  }

  run(workflow: Workflow<undefined>, ...others: readonly Workflow[]): Promise<string | undefined> {
    return this.after(this.deploy([workflow, ...others]).start(workflow, undefined, { gid: 'g' }));
  }

  async needsReceipt(work: PromiseLike<unknown>): Promise<boolean> {
    this.cluster.node.failsWithoutReceipt = false;
    const status = await this.after(work);
    const isOpen = status !== undefined && status !== 'succeed' && status !== 'failed';
    // A call without a required receipt is parked, or else retried.
    return isOpen || this.calls('/late') > 1;
  }
}

const LATE = 'http://bank/late';
const FINE = 'http://bank/fine';
const NO = { action: 'http://bank/no', compensate: '' };

function option<Name extends string, Value>(name: Name, value: Value | undefined) {
  return (value === undefined ? {} : { [name]: value }) as Partial<Record<Name, Value>>;
}

const receipt = (override: boolean | undefined) => option('requireReceipt', override);

type Body = Parameters<typeof createWorkflow<unknown>>[0]['run'];

async function workflowNeedsReceipt(world: World, run: Body): Promise<boolean> {
  const workflow = createWorkflow({ name: 'w', run });
  return await world.needsReceipt(
    world.deploy([workflow]).start(workflow, undefined, { gid: 'g' }),
  );
}

function payer(override: boolean | undefined) {
  const onTimeout = override === undefined ? undefined : override ? 'tryCancel' : 'cancel';
  return createWorkflow({
    name: 'payer',
    ...option('onTimeout', onTimeout),
    async run(flow) {
      await flow.call('pay', { url: FINE, pivot: true, barrier: true });
      await flow.call('book', {
        url: 'http://bank/flaky',
        compensate: false,
        retry: { maxAttempts: 1 },
      });
    },
  });
}

/** Whether the safe behaviour shows. `override` is the value of its single option. */
type Probe = (world: World, override: boolean | undefined) => Promise<boolean>;

const WITH_OPTION: Readonly<Record<string, Probe>> = {
  "a saga's action needs a receipt": (world, override) =>
    world.needsReceipt(
      world.client
        .saga({ gid: 'g', ...receipt(override) })
        .add({ action: LATE, compensate: '' })
        .submit(),
    ),
  "a saga's compensation needs a receipt": (world, override) =>
    world.needsReceipt(
      world.client
        .saga({ gid: 'g' })
        .add({ action: FINE, compensate: LATE, ...receipt(override) })
        .add(NO)
        .submit(),
    ),
  "a message's receiver needs a receipt": (world, override) =>
    world.needsReceipt(
      world.client
        .msg({ gid: 'g', ...receipt(override) })
        .add({ action: LATE })
        .submit(),
    ),
  'a check-back needs a receipt': (world, override) =>
    world.needsReceipt(
      world.client
        .msg({ gid: 'g', ...receipt(override) })
        .add({ action: FINE })
        .prepare(LATE),
    ),
  'a confirm needs a receipt': (world, override) =>
    world.needsReceipt(
      world.client.tcc((tcc) => tcc.callBranch({ try: FINE, confirm: LATE, cancel: FINE }), {
        gid: 'g',
        ...receipt(override),
      }),
    ),
  'a try needs a receipt': (world, override) =>
    world.needsReceipt(
      world.client.tcc(
        (tcc) => tcc.callBranch({ try: LATE, confirm: FINE, cancel: FINE, barrier: true }),
        { gid: 'g', ...receipt(override) },
      ),
    ),
  'an XA action needs a receipt': async (world, override) =>
    (await world.after(
      world.client.xa((xa) => xa.callBranch({ url: LATE }), { gid: 'g', ...receipt(override) }),
    )) === 'failed',
  "a scheduled saga's action needs a receipt": async (world, override) => {
    const saga = world.client.saga(receipt(override)).add({ action: LATE, compensate: '' });
    const declared = saga.schedule({ id: 's', every: '365d', overlap: 'skip' });
    world.cluster.node.failsWithoutReceipt = false;
    const gid = await world.cluster.run(declared.then((schedule) => schedule.trigger()));
    await world.cluster.skip('1h');
    return (await world.cluster.run(world.client.queryStatus(gid))) !== 'succeed';
  },
  "a workflow's call needs a receipt": (world, override) =>
    workflowNeedsReceipt(world, (flow) =>
      flow.call('a', { url: LATE, compensate: false, ...receipt(override) }),
    ),
  "a call's compensation needs a receipt": (world, override) =>
    workflowNeedsReceipt(world, async (flow) => {
      await flow.call('a', { url: FINE, compensate: { url: LATE, ...receipt(override) } });
      throw new FailureError('no');
    }),
  'the URL that compensates code needs a receipt': (world, override) =>
    workflowNeedsReceipt(world, async (flow) => {
      await flow.step('a', () => 1, {
        compensate: { url: LATE, payload: {}, ...receipt(override) },
      });
      throw new FailureError('no');
    }),
  'a cleanup needs a receipt': (world, override) =>
    workflowNeedsReceipt(world, async (flow) => {
      flow.onRollback('a', { url: LATE, ...receipt(override) });
      throw new FailureError('no');
    }),
  'a try is retried': async (world, override) => {
    const branch = {
      try: 'http://bank/flaky',
      confirm: FINE,
      cancel: FINE,
      ...option('barrier', override),
    };
    return (
      (await world.after(world.client.tcc((tcc) => tcc.callBranch(branch), { gid: 'g' }))) ===
      'succeed'
    );
  },
  'a workflow ends all or nothing': async (world, override) =>
    (await world.run(payer(override))) === 'succeed',
  'an item of a fan-out ends all or nothing': async (world, override) => {
    const item = payer(override);
    const parent = createWorkflow({
      name: 'w',
      run: (flow) => flow.fanOut('all', item, [null as never]),
    });
    return (await world.run(parent, item)) === 'succeed';
  },
};

const WITHOUT_OPTION: Readonly<Record<string, Probe>> = {
  'patches are strict': async (world) => {
    const version = (isPatched: boolean) =>
      createWorkflow({
        name: 'w',
        async run(flow) {
          if (isPatched) flow.patched('fee');
          await flow.sleep('wait', '90m');
        },
      });
    await world.run(version(true));
    world.deploy([version(false)]);
    return (await world.after(Promise.resolve())) === 'prepared';
  },
  'a handler must give ids': async (world) => {
    const client = world.client;
    const handler = branchHandler(() => client.msg().add({ action: FINE }).submit());
    const query = { gid: 'g', trans_type: 'saga', branch_id: '01', op: 'action' };
    return (await world.cluster.run(() => handler.serve(query, null))).status === 500;
  },
  'a schedule must choose its overlap': (world) =>
    world.cluster
      .run(
        world.client
          .saga()
          .add(NO)
          .schedule({ id: 's', every: '1d', paused: true } as never),
      )
      .then(
        () => false,
        (error: unknown) => String(error).includes('overlap'),
      ),
  'a rolled-back gid is remembered': async (world) => {
    const submit = () => world.client.saga({ gid: 'g' }).add(NO).submit();
    await world.after(submit());
    await world.cluster.skip('89d');
    await world.after(submit());
    return world.calls('/no') === 1;
  },
  'the check before a deploy lists a workflow that may be on the old path of a removed patch':
    async (world) => {
      const version = (changedSteps: readonly string[]) =>
        createWorkflow({ name: 'w', changedSteps, run: (flow) => flow.sleep('wait', '1d') });
      await world.run(version([]));
      const report = await world.cluster.run(
        world.client.replayWorkflows([version(['patch:fee'])]),
      );
      return report.unreachedPatches.length > 0;
    },
};

describe('a client', () => {
  const cases = [
    ...Object.entries(WITH_OPTION).flatMap(([what, probe]) =>
      [undefined, true, false].map((override) => ({ what, probe, override })),
    ),
    ...Object.entries(WITHOUT_OPTION).map(([what, probe]) => ({
      what,
      probe,
      override: undefined,
    })),
  ];
  it.each(cases)('$what, with the option $override', async ({ probe, override }) => {
    const world = await World.start();
    expect(await probe(world, override)).toBe(override ?? true);
  });
});

function actAsEarlierRelease({ network }: MemoryCluster): void {
  network.intercept = (sent) =>
    network.deliver({
      ...sent,
      body: sent.body && Buffer.from(sent.body.toString().replace(',"knows_defaults":"1.0"', '')),
    });
}

it('a worker of an earlier release gets no lease', async () => {
  const world = await World.start();
  const workflow = createWorkflow({ name: 'w', run: (flow) => flow.sleep('wait', '1m') });
  const worker = world.deploy([workflow]);
  await world.cluster.run(worker.verify());
  actAsEarlierRelease(world.cluster);
  expect(await world.after(worker.start(workflow, undefined, { gid: 'g' }))).toBe('prepared');
  const { error } = await world.cluster.run(world.client.workflow(workflow, 'g').status());
  expect(error).toContain('need a client of 1.0.0-rc.5 or later');
  world.cluster.network.intercept = undefined;
  expect(await world.after(Promise.resolve())).toBe('succeed');
});

it('a worker of an earlier release gets no lease by sending a signal', async () => {
  const world = await World.start();
  const signals = { go: z.null() };
  const workflow = createWorkflow({ name: 'w', signals, run: (flow) => flow.waitFor('go') });
  const worker = world.deploy([workflow]);
  await world.after(worker.start(workflow, undefined, { gid: 'g' }));
  actAsEarlierRelease(world.cluster);
  expect(await world.after(worker.handle(workflow, 'g').signal('go', null))).toBe('prepared');
  world.cluster.network.intercept = undefined;
  expect(await world.after(Promise.resolve())).toBe('succeed');
});

it.each<[string, Body]>([
  ['call', (flow) => flow.call('a', { url: 'http://bank/bare', compensate: false })],
  ['pivot', (flow) => flow.call('a', { url: 'http://bank/bare', pivot: true })],
  [
    'step with three attempts',
    (flow) =>
      flow.call('a', {
        url: 'http://bank/bare',
        compensate: false,
        optional: true,
        retry: { maxAttempts: 3 },
      }),
  ],
])('the kit fails a %s whose service sends no receipt, and names both fixes', async (_, run) => {
  const world = await World.start();
  await expect(world.run(createWorkflow({ name: 'w', run }))).rejects.toThrow(
    /http:\/\/bank\/bare has reported a success without a receipt.*Assent-Barrier.*withoutReceipts/,
  );
});

it("a worker's call is parked at its first success, and its timeout still rolls it back", async () => {
  const world = await World.start();
  world.cluster.node.failsWithoutReceipt = false;
  const call = { url: 'http://bank/bare', compensate: { url: FINE } };
  const workflow = createWorkflow({
    name: 'w',
    timeout: '30d',
    run: (flow) => flow.call('a', call),
  });
  await world.run(workflow);
  expect((await world.cluster.ended('g')).status).toBe('failed');
  expect([world.calls('/bare'), world.calls('/fine')]).toEqual([1, 1]);
});

it("a provider's 200 that does not fit the schema is retried", async () => {
  const world = await World.start();
  const keys: (string | null)[] = [];
  world.cluster.serve('http://provider', ({ headers }) =>
    Response.json(
      keys.push(headers.get('idempotency-key')) === 1 ? { error: 'down' } : { id: 'p' },
    ),
  );
  const payout = {
    url: 'http://provider/payouts',
    ...WITH_KEY,
    refusedBy: [402],
    pivot: true,
    result: z.object({ id: z.string() }),
  } as const;
  const workflow = createWorkflow({ name: 'w', run: (flow) => flow.call('a', payout) });
  expect(await world.run(workflow)).toBe('succeed');
  expect([keys.length, new Set(keys).size]).toEqual([2, 1]);
});

it("NR1: resolving one of a worker's parked calls sends no other", async () => {
  const world = await World.start();
  world.cluster.node.failsWithoutReceipt = false;
  const names = ['bare-mail', 'bare-text'];
  const run: Body = (flow) =>
    Promise.all(
      names.map((name) => flow.call(name, { url: `http://bank/${name}`, compensate: false })),
    );
  await world.run(createWorkflow({ name: 'w', run }));
  for (const name of names) await world.after(operatorOf(world).resolve(name, { response: '{}' }));
  expect(names.map((name) => world.calls(`/${name}`))).toEqual([1, 1]);
  expect((await world.cluster.ended('g')).status).toBe('succeed');
});

it.each([
  [1, [900]],
  [1 / 100, [900, 900]],
])(
  'continueAsNew stops only a price that would be converted again: times %d',
  async (factor, paid) => {
    const world = await World.start();
    const charges: number[] = [];
    const workflow = createWorkflow({
      name: 'w',
      input: z.object({ isLast: z.boolean(), price: z.number().transform((euros) => euros * 100) }),
      async run(flow, { isLast, price }) {
        await flow.step('charge', () => void charges.push(price), { readOnly: true });
        if (!isLast) await flow.continueAsNew({ isLast: true, price: price * factor });
      },
    });
    const input = { isLast: false, price: 9 };
    await world.after(world.deploy([workflow]).start(workflow, input, { gid: 'g' }));
    expect(charges).toEqual(paid);
  },
);

it('an invalid payload has the verdict of an error', async () => {
  const query = { gid: 'g', trans_type: 'saga', branch_id: '01', op: 'action' };
  const { status, headers } = await branchHandler(z.number(), () => 1).serve(query, 'text');
  expect([status, headers['assent-verdict']]).toEqual([400, 'error']);
});

it('accepts only prefixes that name one service', () => {
  const create = (prefix: string) => () =>
    createClient({ endpoints: ['http://127.0.0.1:1'], withoutReceipts: [prefix] });
  for (const prefix of ['http://', 'HTTPS:', '/', '*', ' http://a', 'http://a,http://b'])
    expect(create(prefix), prefix).toThrow('each with a host');
  for (const prefix of ['mail:9000/pkg.Mail/', 'http://[::1]:80'])
    expect(create(prefix), prefix).not.toThrow();
});

it.each([
  [{ defaults: '1.0' }, 'unknown field "defaults"'],
  [{ requireIds: false }, 'unknown field "requireIds"'],
  [{ withoutReceipts: 'http://mail' }, 'withoutReceipts must be a list'],
  [{ withoutReceipts: [''] }, 'withoutReceipts must be a list'],
])('rejects %j', (options, message) => {
  expect(() => createClient({ endpoints: ['http://127.0.0.1:1'], ...(options as object) })).toThrow(
    message,
  );
});

const run = () => Promise.resolve();

it.each<[string, () => unknown]>([
  ['Use createClient', () => Reflect.construct(AssentClient, [{ endpoints: [FINE] }]) as unknown],
  ['unknown field "strict"', () => createWorkflow({ name: 'w', run, strict: true } as never)],
  [
    'unknown field "strictPatches"',
    () => createWorkflow({ name: 'w', run, strictPatches: false } as never),
  ],
])('a form that does not exist gets the error %s', (message, create) => {
  expect(create).toThrow(message);
});

it.each([
  [{}, /If it pays or changes anything, give it compensate, to undo it, or pivot: true/],
  [{ readOnly: true, idempotent: true }, /unknown field "idempotent"/],
])('a step with %j does not run', async (options, message) => {
  const { cluster, client } = await World.start();
  const workflow = createWorkflow({
    name: 'w',
    run: (flow) => flow.step('a', run, options as never),
  });
  const worker = client.worker({ callback: FINE, workflows: [workflow], verifyCallback: false });
  await expect(cluster.run(worker.start(workflow, undefined))).rejects.toThrow(message);
});
