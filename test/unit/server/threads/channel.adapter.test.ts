// Messages between threads arrive once and in order, through the ring or past it.

import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import { Receiver, Sender } from '../../../../src/server/threads/channel.ts';
import { type ToThread, WRITES } from '../../../../src/server/threads/messages.ts';
import { RECORD_BYTES_MAX, Ring, ringMemory } from '../../../../src/server/threads/ring.ts';
import { seededRandom } from '../../../support/scheduler-clock.ts';
import { threadModule } from '../../../support/socket-thread.ts';

it('echoes every message in order, in bursts that overflow the ring and one by one', async () => {
  const program = `import { parentPort, workerData } from 'node:worker_threads';
    import { Receiver, Sender } from '${threadModule('channel.ts').href}';
    import { WRITES } from '${threadModule('messages.ts').href}';
    const sender = new Sender(parentPort, workerData.back, WRITES, setImmediate);
    new Receiver(parentPort, workerData.there, WRITES, (message) => sender.send(message));`;
  const workerData = { there: ringMemory(), back: ringMemory() };
  const file = new URL(`data:text/javascript,${encodeURIComponent(program)}`);
  const worker = new Worker(file, { workerData });
  onTestFinished(async () => {
    await worker.terminate();
  });
  const sender = new Sender(worker, workerData.there, WRITES, (wake) => process.nextTick(wake));
  const textOf = (message: ToThread): string =>
    message.kind === 'write'
      ? `${message.id} ${JSON.stringify(message.requestStart)} ${message.needsAck} ${Buffer.from(message.bytes).toString()}`
      : JSON.stringify(message);
  let heard: (message: ToThread) => void = () => undefined;
  new Receiver(worker, workerData.back, WRITES, (message) => heard(message));
  const random = seededRandom(1);
  const below = (end: number): number => Math.floor(random.next() * end);
  let id = 0;
  const next = (): ToThread => {
    id += 1;
    if (below(20) === 0) return { kind: 'close', id };
    const bytes = Buffer.alloc(below(below(10) === 0 ? 2 * RECORD_BYTES_MAX : 300), String(id));
    const begins =
      id % 2 === 0 ? { atMs: id / 3, receivedBytes: id % 4, policyVersion: 7 } : undefined;
    return { kind: 'write', id: -id, bytes, requestStart: begins, needsAck: below(30) === 0 };
  };
  for (let round = 0; round < 1_000; round += 1) {
    const burst = Array.from({ length: round % 100 === 0 ? 2_000 : 1 + below(3) }, next);
    const echoed: string[] = [];
    await new Promise<void>((resolve) => {
      heard = (message) => {
        if (echoed.push(textOf(message)) === burst.length) resolve();
      };
      for (const message of burst) sender.send(message);
    });
    expect(burst.findIndex((message, at) => textOf(message) !== echoed[at])).toBe(-1);
  }
});

it.each([31, 32])('keeps its records when its counters pass 2^%i', (bits) => {
  const memory = ringMemory(2 ** bits - 2 ** 20);
  const [writer, reader] = [new Ring(memory), new Ring(memory)];
  const bytes = Buffer.alloc(RECORD_BYTES_MAX - 1);
  let putCount = 0;
  let takenCount = 0;
  let wrongCount = 0;
  while (takenCount * bytes.length < 2 ** 21) {
    for (bytes.writeUInt32BE(putCount); writer.put(bytes); bytes.writeUInt32BE(putCount))
      putCount += 1;
    for (; reader.peek(reader.end); takenCount += 1) {
      if (reader.take().readUInt32BE() !== takenCount) wrongCount += 1;
    }
    if (takenCount !== putCount) break;
  }
  expect([wrongCount, takenCount]).toEqual([0, putCount]);
  expect(takenCount * bytes.length).toBeGreaterThanOrEqual(2 ** 21);
});

it('stops at a record that was never written, or whose length is corrupt', () => {
  const memory = ringMemory();
  const reader = new Ring(memory);
  expect(() => reader.take()).toThrow('only written records');
  new Ring(memory).put(Buffer.alloc(777));
  const words = new Float64Array(memory);
  words[words.indexOf(777)] = RECORD_BYTES_MAX + 1;
  expect(() => reader.take()).toThrow('within the ring');
});
