// The project `threads` of .ci/variants.ts runs the tests of HTTP once more, with I/O threads.

import type { IoThreads } from '../../src/server/threads/index.ts';

const isChosen = Number(process.env['ASSENT_NODE__IO_THREADS'] ?? 0) > 0;
// It loads the compiler, which other projects need not wait for.
const helper = isChosen ? await import('./io-threads.ts') : undefined;

/** For one server; they end with the test. Undefined in other projects. */
export function threadsOfServer(): IoThreads | undefined {
  return helper?.ioThreads(1);
}

/** For all callers. They run already, because their start would outlast the tests' short timeouts. */
export const THREADS_OF_CALLERS = await helper?.runningThreads(3);
