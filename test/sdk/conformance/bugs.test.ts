// The suite catches each of the bugs that are planted in an SDK. sdk.test.ts shows that the same
// cases pass without them.

import { afterAll, describe, it } from 'vitest';
import { Stage } from './lib/stage.ts';
import { World } from './lib/world.ts';
import { casesOf, sdkNamed } from './sdks/index.ts';

const only = process.env['CONFORMANCE_SDK'];
const world = new World();
afterAll(() => world.close());

describe.concurrent('the suite catches that', () => {
  for (const name of only === undefined ? ['typescript', 'go'] : [only]) {
    const entry = sdkNamed(name);
    for (const bug of entry.bugs) {
      // The global `expect` would also blame another concurrent test for a failure.
      it(`${bug.what} (${name})`, async ({ expect }) => {
        const sdk = await world.sdk(entry, bug);
        const run = casesOf(entry).get(bug.caughtBy)!;
        await expect(Stage.play(world, sdk, run)).rejects.toMatchObject({
          name: 'AssertionError',
          message: expect.stringMatching(bug.symptom) as unknown,
        });
      });
    }
  }
});
