export {
  type Address,
  type ConnectionMessage,
  type Credentials,
  errorOf,
  LONG_WRITE_BYTES,
  type RequestStart,
  type SerializedError,
  STALL_MS,
  TCP_KEEP_ALIVE_MS,
  UNCONSUMED_BYTES_MAX,
} from './messages.ts';
export { SocketThread, type ThreadEnd, type ThreadOptions } from './thread.ts';
export { Tunnel } from './tunnel.ts';
export { sharedNowMs, WriteGate } from './write-gate.ts';
