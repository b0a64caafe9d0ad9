// The suite catches each of the bugs that are planted in an SDK. sdk.test.ts shows that the same
// cases pass without them.

import { afterAll, describe, expect, it } from 'vitest';
import { BUGS } from './bugs.ts';
import { CASES } from './cases/index.ts';
import { buildGo, buildTypeScript } from './lib/sdks.ts';
import { Stage } from './lib/stage.ts';
import { World } from './lib/world.ts';

const world = new World();
afterAll(() => world.close());

describe.concurrent('the suite catches that', () => {
  for (const bug of BUGS) {
    const isGo = bug.file.endsWith('.go');
    it(`${bug.what} (${isGo ? 'Go' : 'TypeScript'})`, async () => {
      const sdk = await world.sdk(await (isGo ? buildGo : buildTypeScript)(world.folder, bug));
      await expect(Stage.play(world, sdk, CASES.get(bug.caughtBy)!)).rejects.toMatchObject({
        name: 'AssertionError',
        message: expect.stringMatching(bug.symptom) as unknown,
      });
    });
  }
});
