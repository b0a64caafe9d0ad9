// Runs the cases that apply against the SDK that CONFORMANCE_SDK names.

import { afterAll, beforeAll, describe, it } from 'vitest';
import { CASE_TIMEOUT_MS, Stage } from './lib/stage.ts';
import { type Sdk, World } from './lib/world.ts';
import { casesOf, sdkNamed } from './sdks/index.ts';

const name = process.env['CONFORMANCE_SDK'] ?? 'typescript';
const entry = sdkNamed(name);
const world = new World();
let sdk: Sdk;

beforeAll(async () => {
  [sdk] = await Promise.all([world.sdk(entry), world.node()]);
});
afterAll(() => world.close());

// Vitest's timeout must not come before a case's own, which the long orders raise.
describe.concurrent(name, { timeout: 5 * CASE_TIMEOUT_MS }, () => {
  for (const [title, run] of casesOf(entry)) it(title, () => Stage.play(world, sdk, run));
});
