export { availableCores, ioThreadsFor } from './cores.ts';
export { IoThreads } from './io-threads.ts';
export {
  type Address,
  type ConnectionMessage,
  type Credentials,
  errorOf,
  type FromThread,
  LONG_WRITE_BYTES,
  type RequestStart,
  type SerializedError,
  STALL_MS,
  TCP_KEEP_ALIVE_MS,
} from './messages.ts';
export { SocketThread, type ThreadEnd, type ThreadOptions } from './thread.ts';
export { ThreadDuplex } from './thread-duplex.ts';
export { Tunnel } from './tunnel.ts';
export { sharedNowMs, WriteGate } from './write-gate.ts';
