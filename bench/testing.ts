// The test kit as a user gets it, from dist/: its start, a skip, and the speed of an exploration.
// Usage: npm run bench -- testing

import type * as Kit from '../src/testing/index.ts';

async function timed<T>(what: string, work: () => Promise<T>): Promise<T> {
  const startedMs = performance.now();
  const value = await work();
  console.log(`${what}: ${(performance.now() - startedMs).toFixed(1)} ms`);
  return value;
}

const bundle = new URL('../dist/testing/index.js', import.meta.url).href;
const { explore, startCluster } = await timed(
  'import',
  () => import(bundle) as Promise<typeof Kit>,
);
const cluster = await timed('first start', () => startCluster());
await (await timed('next start', () => startCluster())).close();

const ok = (): Response => new Response(null, { headers: { 'assent-barrier': 'none' } });
cluster.serve('http://bank', ok);
await cluster.client
  .msg({ delaySeconds: 2 * 86_400 })
  .add({ action: 'http://bank/pay' })
  .submit();
await timed('three days, with one delivery', () => cluster.skip('3d'));
await cluster.close();

const step = { action: 'http://bank/do', compensate: 'http://bank/undo' };
const { runs } = await timed('a saga of three steps, under up to two failures', () =>
  explore({
    setup: (own) => own.serve('http://bank', ok),
    transaction: ({ client }) => client.saga().add(step).add(step).add(step).submit(),
    invariant: (_state, { transactions }) => transactions.length <= 1,
  }),
);
console.log(`runs: ${runs}`);
