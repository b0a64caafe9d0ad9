// File system calls that may hang, as on a network mount. Such a call cannot be cancelled: it holds
// a thread of Node's pool, which a normal exit waits for.

/** The Raft log and the state store need the rest of the pool's 16 threads. */
const HUNG_MAX = 4;
/** At exit, a call that has run this long counts as hung. */
const EXIT_HUNG_AFTER_MS = 1_000;

const running = new Set<{ readonly resource: string; readonly sinceMs: number; isHung: boolean }>();

/**
 * Rejects on timeout, and at once while an earlier call on the same resource, or `HUNG_MAX` calls
 * in all, still hang.
 */
export function withHangTimeout<T>(
  resource: string,
  timeoutMs: number,
  call: () => Promise<T>,
): Promise<T> {
  const hung = [...running].filter(({ isHung }) => isHung);
  const blocking =
    hung.length >= HUNG_MAX ? hung[0] : hung.find((other) => other.resource === resource);
  if (blocking !== undefined) return Promise.reject(hangError(blocking.resource));
  const pending = { resource, sinceMs: performance.now(), isHung: false };
  running.add(pending);
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      pending.isHung = true;
      reject(hangError(resource));
    }, timeoutMs);
    call()
      .finally(() => {
        clearTimeout(timer);
        running.delete(pending);
      })
      .then(resolve, reject);
  });
}

/**
 * Exits, by SIGKILL if a call hangs: nothing else ends the process then. Supervisors restart it.
 */
export function exitProcess(code: number): never {
  const nowMs = performance.now();
  if ([...running].some(({ sinceMs, isHung }) => isHung || nowMs - sinceMs >= EXIT_HUNG_AFTER_MS)) {
    // Registered last, so that the other listeners flush the log first.
    process.on('exit', () => process.kill(process.pid, 'SIGKILL'));
  }
  process.exit(code);
}

function hangError(resource: string): Error {
  return new Error(`the file system of ${resource} does not answer`);
}
