import { once } from 'node:events';
import type { Worker } from 'node:worker_threads';
import { expect, it } from 'vitest';
import { ThreadConnections } from '../../../../../src/server/participants/http/thread-connections.ts';
import { IDLE_EXIT_MS } from '../../../../../src/server/participants/http/tls-threads.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { SOCKET_THREAD } from '../../../../support/socket-thread.ts';
import {
  closeAfterEach,
  connectedTo,
  ends,
  fixture,
  SEND_DELAY_MS_MAX,
  service,
} from './thread-fixture.ts';

closeAfterEach();

function threads() {
  const clock = new ManualClock();
  const tls = new ThreadConnections({
    clock,
    connectTimeoutMs: 10 * IDLE_EXIT_MS,
    sendDelayMsMax: SEND_DELAY_MS_MAX,
    threadFile: SOCKET_THREAD,
    trustedCas: fixture('authority.pem'),
  });
  const workers: Worker[] = [];
  const started = (worker: Worker) => workers.push(worker);
  process.on('worker', started);
  ends.push(
    () => process.off('worker', started),
    () => tls.close(),
  );
  const connectToNewService = async () => connectedTo(new URL((await service()).origin).port, tls);
  return { clock, workers, connectToNewService };
}

it('the thread for new services exits when it is idle, and starts again when needed', async () => {
  const { clock, workers, connectToNewService } = threads();
  await once((await connectToNewService()).destroy(), 'close');
  await Promise.all([once(workers[0]!, 'exit'), clock.advance(IDLE_EXIT_MS)]);
  expect((await connectToNewService()).destroyed).toBe(false);
  expect(workers).toHaveLength(2);
});

it('a new connection keeps an idle thread from exiting', async () => {
  const { clock, workers, connectToNewService } = threads();
  await once((await connectToNewService()).destroy(), 'close');
  const socket = await connectToNewService();
  await clock.advance(2 * IDLE_EXIT_MS);
  expect([socket.destroyed, workers.length]).toEqual([false, 1]);
});
