// The project `threads` of .ci/variants.ts runs the tests of HTTP once more, with I/O threads.

const isChosen = Number(process.env['ASSENT_NODE__IO_THREADS'] ?? 0) > 0;
// It loads the compiler, which other projects need not wait for.
const helper = isChosen ? await import('./io-threads.ts') : undefined;

/** For all callers. They run already, because their start would outlast the tests' short timeouts. */
export const THREADS_OF_CALLERS = await helper?.runningThreads(3);
