// A leader that is too slow for its load.

import { expect, it } from 'vitest';
import { prelude, Site } from './site.ts';

/** Other work takes 30 ms of every event loop iteration of node 3. */
const BUSY = prelude(`
  const work = () => {
    for (const until = performance.now() + 30; performance.now() < until; );
    setImmediate(work);
  };
  if (process.argv.some((argument) => argument.includes('node-3'))) work();
`);

it('a busy leader, and the refusals of an overload, raise alerts', async () => {
  const site = await Site.create(3);
  await site.open([BUSY]);
  await site.lead(1);

  await site.raises(['AssentLeaderNearCapacity'], () => site.lead(3));

  await site.raises(['AssentSheddingLoad'], async () => {
    const responses = await Promise.all(Array.from({ length: 1_500 }, () => site.write()));
    expect([...new Set(responses)]).toContainEqual(expect.stringContaining('is overloaded'));
    expect(responses.some((text) => text.includes('SUCCESS'))).toBe(true);
  });
});
