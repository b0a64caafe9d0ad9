// The property that what was accepted can be read later, for the fields of any schema library.

import fc from 'fast-check';
import Database from 'libsql';
import { expect, onTestFinished, vi } from 'vitest';
import {
  barrierSchema,
  branchHandler,
  createRouter,
  createWorkflow,
  repeatable,
  type Schema,
  sqliteBarrier,
} from '../../../../src/client/index.ts';
import { startCluster, type TestCluster } from '../../../../src/testing/index.ts';

export const DAY_MS = 86_400_000;
const SHOP = 'http://shop';

/** A field's schema, and the values that it accepts at `nowMs`. */
export interface Field<Of> {
  readonly schema: Of;
  readonly values: fc.Arbitrary<(nowMs: number) => unknown>;
}

export const always = (values: fc.Arbitrary<unknown>): Field<never>['values'] =>
  values.map((value) => () => value);

/** Dates that have passed on the next day. */
export const soon = (format: (date: Date) => unknown): Field<never>['values'] =>
  fc.integer({ min: 3_600_000, max: DAY_MS }).map((ms) => (nowMs) => format(new Date(nowMs + ms)));

interface Case {
  readonly schema: Schema;
  readonly value: unknown;
  readonly key: string;
}

/** The workflow waits for a key for days, and takes each of its steps on another day. */
function shopIn(cluster: TestCluster, { schema, value, key }: Case) {
  const reads = new Map<string, unknown[]>();
  const note = (place: string, read: unknown): void =>
    void reads.set(place, [...(reads.get(place) ?? []), read]);
  const holder = createWorkflow({ name: 'holder', run: (flow) => flow.sleep('hold', '2d') });
  const order = createWorkflow({
    name: 'order',
    input: schema,
    signals: { once: schema, many: repeatable(schema) },
    async run(flow, input) {
      note('input', input);
      note('signal', await flow.waitFor('once', { key }));
      note('repeatable signal', await flow.waitFor('many'));
      await flow.sleep('later', '2d');
      await flow.waitFor('many');
    },
  });
  const quote = createWorkflow({
    name: 'quote',
    async run(flow) {
      const call = { url: `${SHOP}/echo`, result: schema, readOnly: true } as const;
      note('result', await flow.call('quote', call));
      const compensate = (_: unknown, result: unknown): void => note('step', result);
      note('step', await flow.step('hold', () => value, { compensate }));
      await flow.sleep('later', '1d');
      await flow.waitFor('never');
    },
    signals: { never: schema },
  });
  const errors: unknown[] = [];
  const worker = cluster.client.worker({
    callback: `${SHOP}/callback`,
    workflows: [holder, order, quote],
    verifyCallback: false,
    onError: (error) => errors.push(error),
  });
  const startMs = cluster.now().getTime();
  const database = new Database(':memory:');
  database.exec(barrierSchema('sqlite').join(';'));
  const barrier = sqliteBarrier(database);
  const routes = {
    '/callback': worker,
    '/echo': branchHandler(() => value),
    '/pay': branchHandler(schema, (branch, payload) => {
      note('payload', payload);
      note(
        'stored result',
        barrier.remember(branch, () => value),
      );
      if (cluster.now().getTime() < startMs + DAY_MS) throw new Error('the response is lost');
    }),
    '/refund': branchHandler(schema, (branch, payload) => {
      note('payload of the refund', payload);
      barrier.undo(branch, (_, result) => note('result for the refund', result));
    }),
  };
  cluster.serve(SHOP, createRouter(routes, { signature: false, onError: () => undefined }));
  cluster.serve(
    'http://closed',
    () => new Response(null, { status: 409, headers: { 'assent-barrier': 'none' } }),
  );
  return { reads, errors, worker, holder, order, quote };
}

async function checkCase(cluster: TestCluster, given: Case): Promise<void> {
  const { schema, value, key } = given;
  const { reads, errors, worker, holder, order, quote } = shopIn(cluster, given);
  const json: unknown = JSON.parse(JSON.stringify(value));
  const first = await schema['~standard'].validate(json);
  if (first.issues !== undefined) throw new Error('the generator has made an invalid value');
  const handles = await cluster.run(async () => {
    await worker.start(holder, undefined, { gid: 'holder', concurrencyKey: 'customer' });
    const queued = await worker.start(order, value, { gid: 'order', concurrencyKey: 'customer' });
    await queued.signal('once', value, { key });
    await queued.signal('many', value, { id: key });
    await cluster.client
      .saga({ gid: 'saga', retryIntervalSeconds: 3_600 })
      .add({ action: `${SHOP}/pay`, compensate: `${SHOP}/refund`, payload: value })
      .add({ action: 'http://closed', compensate: `${SHOP}/refund`, payload: value })
      .submit();
    return [queued, await worker.start(quote, undefined, { gid: 'quote' })];
  });
  await cluster.skip('1m');
  for (let day = 1; day <= 5; day += 1) {
    await cluster.skip('1d');
    if (errors.length > 0) break;
  }
  expect(errors).toEqual([]);
  for (const handle of handles) await cluster.run(handle.cancel());
  for (const gid of ['order', 'quote']) await cluster.ended(gid, { within: '1h' });

  const places = [
    'input',
    'signal',
    'repeatable signal',
    'result',
    'step',
    'payload',
    'stored result',
  ];
  for (const place of places) expect(reads.get(place)?.length, place).toBeGreaterThan(1);
  expect(reads.get('payload of the refund')).toHaveLength(2);
  expect(reads.get('result for the refund')).toHaveLength(1);
  const unvalidated = ['step', 'stored result', 'result for the refund'];
  for (const [place, all] of reads)
    for (const read of all)
      expect(read, place).toStrictEqual(unvalidated.includes(place) ? json : first.value);
}

/** Lets `Date` follow the cluster's time, as it does in production. */
function followTime(): (cluster: TestCluster) => void {
  let nowMs = Date.now;
  vi.stubGlobal(
    'Date',
    new Proxy(Date, {
      construct: (real, given) =>
        Reflect.construct(real, given.length === 0 ? [nowMs()] : given) as Date,
      get: (real, key): unknown => (key === 'now' ? nowMs : Reflect.get(real, key)),
    }),
  );
  onTestFinished(() => void vi.unstubAllGlobals());
  return (cluster) => {
    nowMs = () => cluster.now().getTime();
  };
}

export async function checkAcceptedValues<Of>(
  fields: Readonly<Record<string, Field<Of>>>,
  objectOf: (shape: Record<string, Of>) => Schema,
): Promise<void> {
  const follow = followTime();
  const makers = Object.entries(fields).map(([name, { values }]) => [name, values] as const);
  const records = fc.record(Object.fromEntries(makers), { requiredKeys: [] });
  const keys = fc.oneof(
    fc.emailAddress(),
    fc.uuid(),
    fc.string({ unit: 'grapheme', minLength: 1 }),
  );
  const property = fc.asyncProperty(records, keys, async (record, key) => {
    const cluster = await startCluster();
    follow(cluster);
    const chosen = Object.entries(fields).filter(([name]) => name in record);
    const schema = objectOf(Object.fromEntries(chosen.map(([name, one]) => [name, one.schema])));
    const value = Object.fromEntries(chosen.map(([name]) => [name, record[name]?.(Date.now())]));
    await checkCase(cluster, { schema, value, key }).finally(() => cluster.close());
  });
  const numRuns = Number(process.env['PROGRAM_RUNS'] ?? 4);
  await fc.assert(property, { numRuns, endOnFailure: true });
}
