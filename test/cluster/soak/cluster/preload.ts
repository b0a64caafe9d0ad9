// Runs in every thread of a node, before the node. On SIGUSR2 all threads collect their garbage, and the sum of their
// heaps is written to the file SOAK_HEAP_FILE. On SIGURG the main thread writes a heap snapshot beside that file.
// With SOAK_LEAK, it also plants a leak.

import { openSync, renameSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { getHeapCodeStatistics, setFlagsFromString, writeHeapSnapshot } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { BroadcastChannel, isMainThread, threadId } from 'node:worker_threads';

const LEAKED_BYTES_PER_REQUEST = 2048;
const REQUESTS_PER_LEAKED_DESCRIPTOR = 100;

const channel = new BroadcastChannel('soak');
channel.unref();

let collect: (() => void) | undefined;

function heapBytes(): number {
  if (collect === undefined) {
    setFlagsFromString('--expose-gc');
    collect = runInNewContext('gc') as () => void;
  }
  // The second one waits until the buffers of the first are freed.
  collect();
  collect();
  const { heapUsed, external } = process.memoryUsage();
  // At a low rate, V8 goes on compiling for a long time. RSS covers the code.
  const code = getHeapCodeStatistics();
  return heapUsed + external - code.code_and_metadata_size - code.bytecode_and_metadata_size;
}

function reportHeapOnSignal(file: string): void {
  const threads = new Set<number>();
  let awaited = new Set<number>();
  let sum = 0;
  const add = (id: number, bytes: number): void => {
    if (!awaited.delete(id)) return;
    sum += bytes;
    if (awaited.size > 0) return;
    writeFileSync(`${file}.new`, String(sum));
    renameSync(`${file}.new`, file);
  };
  process.on('worker', (worker) => {
    const id = worker.threadId;
    threads.add(id);
    worker.once('exit', () => {
      threads.delete(id);
      add(id, 0);
    });
  });
  channel.onmessage = (message) => add(...(message as { data: [number, number] }).data);
  process.on('SIGURG', () => renameSync(writeHeapSnapshot(`${file}.partial`), `${file}.snapshot`));
  process.on('SIGUSR2', () => {
    [awaited, sum] = [new Set([threadId, ...threads]), 0];
    channel.postMessage('measure');
    add(threadId, heapBytes());
  });
}

/** `leak` runs for each response over HTTPS. */
function onResponse(leak: () => void): void {
  TLSSocket.prototype.write = function (this: TLSSocket, ...args: [string | Buffer]): boolean {
    if (args[0].slice(0, 9).toString() === 'HTTP/1.1 ') leak();
    return Socket.prototype.write.apply(this, args);
  };
}

function plant(leak: string | undefined): void {
  const kept: unknown[] = [];
  let count = 0;
  if (leak === 'memory') onResponse(() => kept.push(Buffer.alloc(LEAKED_BYTES_PER_REQUEST)));
  if (leak === 'descriptors')
    onResponse(() => ++count % REQUESTS_PER_LEAKED_DESCRIPTOR === 0 && openSync('/dev/null', 'r'));
}

if (isMainThread) {
  reportHeapOnSignal(process.env['SOAK_HEAP_FILE']!);
  plant(process.env['SOAK_LEAK']);
} else {
  channel.onmessage = (message) => {
    if ((message as { data: unknown }).data === 'measure')
      channel.postMessage([threadId, heapBytes()]);
  };
}
