// Runs every case against the SDK that CONFORMANCE_SDK names.

import { afterAll, beforeAll, describe, it } from 'vitest';
import { CASES } from './cases/index.ts';
import { commandOf } from './lib/sdks.ts';
import { Stage } from './lib/stage.ts';
import { type Sdk, World } from './lib/world.ts';

const name = process.env['CONFORMANCE_SDK'] ?? 'typescript';
const world = new World();
let sdk: Sdk;

beforeAll(async () => {
  [sdk] = await Promise.all([
    commandOf(name, world.folder).then((command) => world.sdk(command)),
    world.node(),
  ]);
});
afterAll(() => world.close());

describe.concurrent(name, () => {
  for (const [title, run] of CASES) it(title, () => Stage.play(world, sdk, run));
});
