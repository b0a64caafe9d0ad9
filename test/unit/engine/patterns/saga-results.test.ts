// A step's result in a later payload (engine/patterns/saga-results.ts).

import { expect, it } from 'vitest';
import { validateInput } from '../../../../src/engine/execution/index.ts';
import type { BranchCall } from '../../../../src/engine/targets/index.ts';
import type { StepOptions, TransactionInput } from '../../../../src/engine/transaction/index.ts';
import { decodeCommand, encodeCommand } from '../../../../src/engine/wire/index.ts';
import { NODE_DEFAULTS, type Plan, saga } from '../../../support/scheduler-node.ts';
import { OperatedNode } from '../repairs/operated-node.ts';

const bytes = (text: string) => new TextEncoder().encode(text);
const CHARGE = { name: 'charge', compensateInputs: { own: '/id' } };
const SHIP = { inputs: { paid: 'charge/id' } };

function order(steps: readonly StepOptions[], more: Partial<TransactionInput> = {}) {
  const options = { retryIntervalS: 1, ...more.options, extensions: { steps } };
  return saga('g', steps.length, { ...more, options });
}

/** `plans`: by `op branchId`, for each call in turn. The last one stays. */
function leader(plans: Readonly<Record<string, readonly Plan[]>>, commitMs = 2) {
  const node = new OperatedNode({ commitMs });
  const nameOf = ({ op, branchId }: BranchCall) => `${op} ${branchId}`;
  const counts = new Map<string, number>();
  node.caller.answer = (call) => {
    const count = counts.get(nameOf(call)) ?? 0;
    counts.set(nameOf(call), count + 1);
    const all = plans[nameOf(call)];
    return all?.[count] ?? all?.at(-1) ?? { kind: 'success' };
  };
  node.lead();
  const sent = (name: string) =>
    node.caller.written
      .filter(({ call }) => nameOf(call) === name)
      .map(({ call }) => new TextDecoder().decode(call.payload));
  return { node, sent };
}

const answer = (detail: string, afterMs = 1): Plan => ({ kind: 'success', detail, afterMs });

it('RV2: a step is called only when the result that it takes is committed', async () => {
  const { node, sent } = leader({ 'action 01': [answer('{"id":1}')] }, 100);
  await node.submit(order([CHARGE, SHIP]));
  await node.clock.advance(50);
  expect(node.caller.sequence).toEqual(['action 01']);
  await node.clock.advance(500);
  expect(sent('action 02')).toEqual(['{"paid":1}']);
});

it('RV2: so is a step whose compensation takes it', async () => {
  const { node } = leader({ 'action 01': [answer('{"id":1}')] }, 100);
  await node.submit(order([{ name: 'a' }, { compensateInputs: { id: 'a/id' } }]));
  await node.clock.advance(50);
  expect(node.caller.sequence).toEqual(['action 01']);
});

it('RV5: values keep their text, and nothing in them or in the payload is interpreted', async () => {
  const id = '"x\\",\\"admin\\":true,\\"y\\":\\"$&"';
  const response = `{"a/b":{"~":[0, {"n": 12345678901234567890.10}]},"id":0,"id":${id}}`;
  const { node, sent } = leader({ 'action 01': [answer(response)] });
  const inputs = { 'q"': 'charge/id', n: 'charge/a~1b/~0/1/n' };
  const payloads = [bytes(''), bytes('{"note":"charge/id","big":1e400} ')];
  await node.submit(order([{ name: 'charge' }, { inputs }], { payloads }));
  await node.clock.advance(100);
  expect(sent('action 02')).toEqual([
    `{"note":"charge/id","big":1e400,"n":12345678901234567890.10,"q\\"":${id}}`,
  ]);
});

it.each([
  ['{}', '/id is missing or null'],
  ['{"id":null}', '/id is missing or null'],
  ['{"id":1', 'it is not JSON'],
  [JSON.stringify({ id: 'x'.repeat(5000) }), '/id is longer than 4096 bytes'],
  [JSON.stringify({ id: 1, more: 'x'.repeat(70_000) }), 'it is not JSON of up to'],
])('RV1: an unfit response is no success, and is retried (%#)', async (response, words) => {
  const { node, sent } = leader({ 'action 01': [answer(response), answer('{"id":2}')] });
  await node.submit(order([CHARGE, SHIP]));
  await node.clock.advance(100);
  expect(node.committedNow('g')?.state.branches[1]?.firstAttempts[0]).toMatchObject({
    outcome: 'unknown',
    detail: expect.stringContaining(words) as unknown,
  });
  await node.clock.advance(5000);
  expect(sent('action 02')).toEqual(['{"paid":2}']);
});

it('RV4: a compensation gets the inputs of its action, and null for a result that is not known', async () => {
  const { node, sent } = leader({
    'action 01': [answer('{"id":1}')],
    'action 02': [{ kind: 'hang' }],
  });
  const ship = { ...SHIP, compensateInputs: { parcel: '/parcel' } };
  await node.submit(order([CHARGE, ship], { options: { timeoutToFailS: 2 } }));
  await node.clock.advance(10_000);
  expect(await node.status()).toBe('failed');
  expect(sent('compensate 02')).toEqual(['{"paid":1,"parcel":null}']);
  expect(sent('compensate 01')).toEqual(['{"own":1}']);
});

it('RV2: a compensation waits for the result of its action that was running at the decision', async () => {
  const { node, sent } = leader({
    'action 01': [answer('{"id":1}', 500)],
    'action 02': [{ kind: 'failure' }],
  });
  await node.submit(order([CHARGE, {}], { customData: '{"concurrent":true}' }));
  await node.clock.advance(1000);
  expect(sent('compensate 01')).toEqual(['{"own":1}']);
});

it('RV3: a result that a former leader sends late does not change a compensation', async () => {
  const { node, sent } = leader({
    'action 01': [answer('{"id":1}', 1500)],
    'compensate 01': [{ kind: 'unknown' }, { kind: 'success' }],
  });
  node.deliverForwarded = true;
  await node.submit(order([CHARGE]));
  await node.clock.advance(10);
  node.repair({ action: 'abort' });
  node.leadAgain();
  await node.clock.advance(10_000);
  expect(await node.statuses('g')).toEqual(['failed', 'succeed', 'succeed']);
  expect(sent('compensate 01')).toEqual(['{"own":null}', '{"own":null}']);
});

it('a step whose result is needed is resolved only with a response', async () => {
  const { node, sent } = leader({ 'action 01': [{ kind: 'unknown' }] });
  await node.submit(order([CHARGE, SHIP]));
  await node.clock.advance(100);
  const resolve = (response?: string) =>
    node.repair({ action: 'resolve-branch', branchId: '01', op: 'action', response });
  expect(() => resolve()).toThrow('give it as JSON in response');
  expect(() => resolve('{"ID":9}')).toThrow('/id is missing');
  resolve('{"id":9}');
  await node.clock.advance(100);
  expect(sent('action 02')).toEqual(['{"paid":9}']);
});

it('a corrected payload gets the inputs that it lacks', async () => {
  const { node, sent } = leader({
    'action 01': [answer('{"id":1}')],
    'action 02': [{ kind: 'unknown' }],
  });
  await node.submit(order([CHARGE, SHIP], { options: { retryIntervalS: 60 } }));
  const edit = async (payload: string) => {
    await node.clock.advance(100);
    const row = { branchId: '02', op: 'action', payloadBase64: btoa(payload), force: true };
    node.repair({ action: 'edit-branch', ...row });
  };
  await expect(edit('[]')).rejects.toThrow('must be a JSON object');
  await edit('{"a":1}');
  await edit('{"paid":7}');
  await node.clock.advance(100);
  expect(sent('action 02')).toEqual(['{"paid":1}', '{"a":1,"paid":1}', '{"paid":7}']);
});

it('a repeated submit is other work if its inputs differ, but not if its names or headers do', async () => {
  const { node } = leader({ 'action 01': [{ kind: 'unknown' }] });
  await node.submit(order([CHARGE, SHIP]));
  const again = (transaction: TransactionInput) =>
    node.ask({ kind: 'submit', transaction, defaults: NODE_DEFAULTS });
  const renamed = [{ ...CHARGE, name: 'pay', headers: { a: 'b' } }, { inputs: { paid: 'pay/id' } }];
  expect(again(order(renamed))).toMatchObject({ kind: 'success' });
  expect(again(order([CHARGE, { inputs: { paid: 'charge/no' } }]))).toMatchObject({
    differsIn: 'steps',
  });
  expect(again(saga('g', 2))).toMatchObject({ differsIn: 'steps' });
});

it('a submit without steps keeps the inputs of its prepare', async () => {
  const { node, sent } = leader({ 'action 01': [answer('{"id":1}')] });
  node.ask({ kind: 'prepare', transaction: order([CHARGE, SHIP]), defaults: NODE_DEFAULTS });
  const options = { extensions: { name: 'late' } };
  await node.submit(saga('g', 0, { steps: undefined, payloads: undefined, options }));
  await node.clock.advance(100);
  expect(sent('action 02')).toEqual(['{"paid":1}']);
  expect(node.committedNow('g')?.definition.options.extensions?.name).toBe('late');
});

it('values and statuses survive the way to another leader', async () => {
  const { node } = leader({ 'action 01': [answer('{"id":1}')] });
  await node.submit(order([CHARGE, SHIP]));
  await node.clock.advance(100);
  const [first] = node.advances;
  const results = [...first!.results, { ...first!.results[0]!, status: 409, repairSeq: 2 }];
  expect(results[0]?.values).toEqual({ '/id': '1' });
  expect(decodeCommand(encodeCommand({ ...first!, results }))).toEqual({ ...first, results });
});

const CONCURRENT = { customData: '{"concurrent":true}' };

it.each<readonly [readonly StepOptions[], Partial<TransactionInput>, string]>([
  [[{}, SHIP], {}, 'exactly one step'],
  [[CHARGE, CHARGE, SHIP], {}, 'exactly one step'],
  [[SHIP, CHARGE], {}, 'runs before this one'],
  [[{ inputs: { a: '/id' } }], {}, 'runs before this one'],
  [[CHARGE, SHIP], CONCURRENT, 'say so in orders'],
  [[CHARGE, { inputs: { a: 'charge/~2' } }], {}, 'JSON Pointer'],
  [[CHARGE], { payloads: [bytes('[]')] }, 'must be a JSON object'],
  [[CHARGE], { payloads: [bytes('{"OWN":1}')] }, 'has already'],
  [[CHARGE, { ...SHIP, compensateInputs: { paid: '/id' } }], {}, 'has already'],
  [[CHARGE], { steps: [{ action: '', compensate: '' }] }, 'no response'],
  [[CHARGE], { protocol: 'grpc', steps: [{ action: 'a:1/b.C/D', compensate: '' }] }, 'by gRPC'],
])('a saga whose payloads could never be made is refused (%#)', (steps, more, words) => {
  expect(JSON.stringify(validateInput(order(steps, more)))).toContain(words);
});

it('in a concurrent saga, a result may come from any step that is ordered before', () => {
  const customData = '{"concurrent":true,"orders":{"0":[1],"1":[2]}}';
  expect(validateInput(order([SHIP, {}, CHARGE], { customData }))).toBeUndefined();
});
