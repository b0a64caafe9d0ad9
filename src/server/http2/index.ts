export { ByteBuffer } from './byte-buffer.ts';
export { ClientSession } from './client-session.ts';
export type { Headers } from './fields.ts';
export { ERROR } from './frames.ts';
export { MESSAGE_PREFIX_BYTES, sendMessage } from './grpc-messages.ts';
export { ServerSession } from './server-session.ts';
export type { Http2Stream, StreamReader } from './stream.ts';
