import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { traceOf } from '../../../../src/client/typed-workflows/worker/stack-trace.ts';
import { operatorOf } from './operator.ts';
import { begun, world } from './world.ts';

const withFrames = (error: Error, ...frames: string[]): Error =>
  Object.assign(error, { stack: [String(error), ...frames].join('\n    at ') });

describe('the trace of an exception', () => {
  const OWN = 'charge (file:///app/pay.js:7:3)';
  const LIBRARY = 'send (/app/node_modules/stripe/http.js:1:2)';

  it("is thrown at the application's first frame, behind the runtime and dependencies", () => {
    const frames = ['JSON.parse (<anonymous>)', 'x (node:internal/a:1:1)', LIBRARY, `async ${OWN}`];
    expect(traceOf(withFrames(new Error('no'), ...frames))).toEqual({
      stack: frames.map((frame) => `at ${frame}`).join('\n'),
      thrown_at: OWN,
    });
  });

  it("is not thrown at a frame in the client's source folder", () => {
    const file = new URL('../../../../src/client/core/errors.ts', import.meta.url);
    const error = withFrames(new Error('no'), `check (${fileURLToPath(file)}:1:2)`, OWN);
    expect(traceOf(error).thrown_at).toBe(OWN);
  });

  it('has the frames of its causes, and falls back on a dependency', () => {
    const cause = withFrames(new Error('inner'), LIBRARY);
    cause.cause = cause;
    expect(traceOf(withFrames(new Error('outer', { cause }), 'f (node:net:1:1)'))).toEqual({
      stack: `at f (node:net:1:1)\ncaused at ${LIBRARY}`,
      thrown_at: LIBRARY,
    });
  });

  it('has nothing of a message that looks like frames', () => {
    const error = withFrames(new Error('bad card\n    at 4242 (card.js:1:1)'), OWN);
    expect(traceOf(error)).toEqual({ stack: `at ${OWN}`, thrown_at: OWN });
  });

  it('is bounded', () => {
    const frames = Array.from({ length: 999 }, () => `${'f'.repeat(999)} (/app/a.js:1:1)`);
    const { stack = '', thrown_at } = traceOf(withFrames(new Error('no'), ...frames));
    expect(stack.length).toBeLessThan(5_000);
    expect(thrown_at).toMatch(/^…f{200,239} \(\/app\/a.js:1:1\)$/);
  });

  it.each([null, 'text', { stack: 7 }, new Proxy({}, { get: () => JSON.parse('{') as never })])(
    'is empty for what has no frames (%#)',
    (thrown) => expect(traceOf(thrown)).toEqual({}),
  );
});

function decline(): never {
  throw new Error('declined');
}
const AT_DECLINE = /^(?:\S+\.)?decline \(.*stack-traces\.slow\.test\.ts:\d+:\d+\)$/;

it('is recorded for the function, for a step and for a compensation', async () => {
  const at = await world();
  let isFixed = false;
  const handle = await begun(at, async (flow) => {
    await flow.sleep('a', 1);
    if (!isFixed) decline();
    await flow.step('b', () => decline(), { compensate: () => decline() });
  });
  const { obstacle } = operatorOf(at);
  const expectThrownIn = async (row: number): Promise<void> => {
    await at.cluster.skip('10m');
    expect(await obstacle()).toMatchObject({
      row,
      errorKind: 'exception',
      thrownAt: expect.stringMatching(AT_DECLINE) as string,
    });
  };
  await expectThrownIn(0);
  isFixed = true;
  await expectThrownIn(4);
  await at.cluster.run(handle.cancel());
  await expectThrownIn(3);
});

it('does not stand for a later error of another kind', async () => {
  const at = await world();
  await begun(at, (flow) =>
    flow.step('a', (_, { attempt }) => (attempt === 1 ? decline() : at.cluster.sleep('1h')), {
      timeout: '1s',
      compensate: false,
    }),
  );
  await at.cluster.skip('10s');
  expect(await operatorOf(at).obstacle()).toMatchObject({
    errorKind: 'timeout',
    thrownAt: undefined,
  });
});

it('is kept whole for 16 rows of a fan-out, and as one frame for the others (stack-traces.ts TC1)', async () => {
  const at = await world();
  await begun(at, (flow) =>
    Promise.all(
      Array.from({ length: 40 }, (_, one) =>
        flow.step(`s${one}`, () => decline(), { compensate: false }),
      ),
    ),
  );
  await at.cluster.skip('10s');
  const { branches } = (await operatorOf(at).read()).state;
  const exceptions = branches.flatMap(({ details }) => details?.exception ?? []);
  expect(exceptions.filter(({ thrownAt = '' }) => AT_DECLINE.test(thrownAt))).toHaveLength(40);
  expect(exceptions.filter(({ stack }) => stack !== undefined)).toHaveLength(16);
});
