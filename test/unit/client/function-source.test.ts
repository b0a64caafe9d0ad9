// What the client reads in the source of a user's function.

import { describe, expect, it } from 'vitest';
import { ignoresArgument } from '../../../src/client/core/function-source.ts';
import {
  lostVariableIn,
  overwrittenBy,
} from '../../../src/client/typed-workflows/steps/outer-variables.ts';

/** The test's own compiler would rewrite a real function. */
const code = (source: string) => Object.assign(() => undefined, { toString: () => source });
const workflow = (before: string, step: string, after = 'return v;') =>
  code(
    `async run(flow, input) { ${before}; await flow.step('a', ${step}, { readOnly: true }); ${after} }`,
  );

describe('a step that assigns a variable of its workflow', () => {
  it.each([
    ['let v = 0', 'async () => { v = await quote(); }'],
    ['let u = 1, v', '() => (v = 1)'],
    ['let v', '()=>{v+=2}'],
    ['let v', '() => { ++v; }'],
    ['let v', '() => { return ++v; }'],
    ['let v', 'traced("a", () => { v = 1; })'],
    ['let v', 'function () { if (v) { v--; } }'],
    ['const v = {}', '() => { v.charge.id = 1; }'],
    ['const v = []', '() => { v[i] = 1; }'],
    ['const v = []', '() => rows.forEach((row) => v.push(row))'],
    ['const v = new Map()', '() => v.set(1, 2)'],
    ['const v = {}', '() => Object.assign(v, row)'],
    ['let v', 'async () => { ({ id: v } = await f()); }'],
    ['let v', 'async () => { f(); [v] = await f(); }'],
    ['let { v } = input', '() => { v = 1; }'],
    // biome-ignore lint/suspicious/noTemplateCurlyInString: it is source text
    ['let v', '() => { log(`${`}`} )`, /[)/]\\)/, a / b); v = c / d; }'],
  ])('is found: %s; %s', (before, step) => {
    expect(lostVariableIn(workflow(before, step))).toEqual({ name: 'v', isCertain: true });
  });

  it('is found in a loop, in the input, and if only the compensation reads it', () => {
    const loop =
      'async f => { let v; for (const i of x) { await f.step(i, () => { v = i }) } g(v) }';
    expect(lostVariableIn(code(loop))?.name).toBe('v');
    expect(lostVariableIn(workflow('', '() => { input.id = 1 }', 'pay(input)'))?.name).toBe(
      'input',
    );
    expect(
      lostVariableIn(workflow('let v', '() => { v = 1 }, { compensate: () => v }', ''))?.name,
    ).toBe('v');
  });

  it.each([
    ['let v', '() => { const v = 1; return v; }'],
    ['let v', '() => { let { a, v = 2 } = b; v = 3; }'],
    ['let v', '(_, { v = 1 }) => v'],
    ['let v', '() => rows.map(v => v++)'],
    ['let v', '() => { try { f() } catch (v) { v = 1 } }'],
    ['let v', '() => { for (let v = 0; v < 3; v++) f(v) }'],
    ['let v', '() => v == 1 || v === 2 || v >= 3 || v <= 4 || v != 5'],
    ['let v', '() => { row.v = 1; row[v] = 2; f().x[v] = 3; }'],
    ['let v', '() => { f("v = 1", `v = 2`, /v = 3/); /* v = 4 */ } // v = 5\n'],
    ['let v', 'async () => { v ??= await connect(); }'],
    ['const v = services.repository', '() => v.add(row)'],
    ['const v = []', '() => v.map(f)'],
    ['{ let v }', '() => { v = 1; }'],
    ['', '() => { v += 1; }'],
    ['let v', '() => { let i = 0; i++\n v.save() }'],
    ['let v = 0', 'charge(v++, () => 1)'],
    ['let v = 0', 'charges[++v]'],
    ['const v = services.orders', '() => v.save(Object.assign(v.create(), input))'],
  ])('is not suspected: %s; %s', (before, step) => {
    expect(lostVariableIn(workflow(before, step))).toBeUndefined();
  });

  it.each(['', 'f({ v: 3 })', "flow.step('b', v => f(v), { compensate: v => g(v) })"])(
    'is allowed if nothing else reads the variable: %s',
    (after) => {
      expect(lostVariableIn(workflow('let v = 0', '() => v++ > f(v)', after))).toBeUndefined();
    },
  );

  it.each([
    ['ship(v.id)', undefined],
    ['ship(v.status)', 'v'],
    ['v.describe()', 'v'],
    ['ship({ v })', 'v'],
  ])('is found in a field only if other code may read that: %s', (after, expected) => {
    const save = "() => { v.status = 'paid'; return orders.save(v); }";
    expect(lostVariableIn(workflow('const v = await load(flow)', save, after))?.name).toBe(
      expected,
    );
  });

  it('is suspected in a helper function only for a plain assignment', () => {
    expect(overwrittenBy(code('async () => { id = await pay(); }'))).toBe('id');
    expect(overwrittenBy(code('(a = 1) => { let id; id = calls++; x.y = 1 }'))).toBeUndefined();
  });
});

it.each([
  ['() => 1', true],
  ['async (b, context) => f(b)', true],
  ['(_, { attempt, signal }) => 1', true],
  ['async pay(b, c) { return row.c }', true],
  ['b => b', true],
  ['(_, { idempotencyKey: k }) => k', false],
  ['(_, { signal, ...rest }) => 1', false],
  ['(_, c) => f({ ...c })', false],
  ['(_, c) => f({ c })', false],
  ['(...all) => f(all)', false],
  ['function () { return f.apply(this, arguments) }', false],
  ['function () { [native code] }', false],
  ['(_, c) => pay(this.#cents / 100, c, "/v1")', false],
  ['(_, c) => pay(金额 / 100, c, "/v1")', false],
  ['(_, c) => pay(n++ / 2, c, "/v1")', false],
  // What is left of a function that was compiled to bytecode.
  ['\u200b\u200b\u200b', false],
])('%s ignores the idempotency key: %s', (source, expected) => {
  expect(ignoresArgument(code(source), 1, 'idempotencyKey')).toBe(expected);
});
