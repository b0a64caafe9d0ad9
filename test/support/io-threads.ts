// I/O threads for tests. No machine is so busy that one of their requests is late by itself.

import { onTestFinished } from 'vitest';
import { IoThreads, type ThreadOptions } from '../../src/server/threads/index.ts';
import { SOCKET_THREAD } from './socket-thread.ts';

const USUAL = { sendDelayMsMax: 60_000, threadFile: SOCKET_THREAD };

function rethrow(cause: Error): void {
  throw cause;
}

/** They end with the test. */
export function ioThreads(count: number, options: Partial<ThreadOptions> = {}, fatal = rethrow) {
  const threads = new IoThreads(count, { ...USUAL, ...options }, fatal);
  onTestFinished(() => threads.close());
  return threads;
}

/** They end with the process. */
export async function runningThreads(count: number): Promise<IoThreads> {
  const threads = new IoThreads(count, USUAL, rethrow);
  threads.start();
  await new Promise<void>((resolve) => threads.afterReading(resolve));
  return threads;
}
