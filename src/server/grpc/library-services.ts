// The services that the gRPC library serves. It also answers calls of unknown methods, and requests
// that are no gRPC.

import {
  Server,
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { handToLibrary, limitMetadata, streamOfInterceptedCall } from './library-patches.ts';
import { LibraryStream } from './library-stream.ts';
import type { CallHead } from './protocol.ts';
import type { LoadedService } from './protos.ts';
import { Transfer } from './transfer.ts';

export interface LibraryService {
  readonly service: LoadedService;
  readonly implementation: UntypedServiceImplementation;
}

/** What is asked beside dtm's service is a name. */
const SHORT_BYTES_MAX = 4_096;

export class LibraryServices {
  readonly #server: Server;
  readonly #streamingPaths = new Set<string | undefined>();

  constructor(services: readonly LibraryService[], messageBytesMax: number) {
    limitMetadata();
    this.#server = new Server({
      'grpc.max_receive_message_length': messageBytesMax,
      'grpc.enable_channelz': 0,
      interceptors: [releaseEachMessage],
    });
    for (const { service, implementation } of services) {
      this.#server.addService(withShortRequests(service.definition), implementation);
      for (const { path, requestStream } of Object.values(service.definition)) {
        if (requestStream) this.#streamingPaths.add(path);
      }
    }
  }

  serve({ stream, headers, socket, connection }: CallHead): void {
    const shaped = new LibraryStream(stream, socket);
    handToLibrary(this.#server, shaped, headers);
    if (stream.isClosed) shaped.destroy();
    else {
      const isStreaming = this.#streamingPaths.has(headers[':path']);
      shaped.begin(new Transfer(stream, connection, undefined, isStreaming));
    }
  }

  close(): void {
    this.#server.forceShutdown();
  }
}

const releaseEachMessage: ServerInterceptor = ({ requestStream }, call) => {
  const stream = streamOfInterceptedCall(call);
  return new ServerInterceptingCall(call, {
    start: (begin) =>
      begin({
        onReceiveMessage: (message, next) => {
          if (requestStream) stream.messageTaken();
          next(message);
        },
      }),
  });
};

function withShortRequests(definition: ServiceDefinition): ServiceDefinition {
  return Object.fromEntries(
    Object.entries(definition).map(([name, method]) => {
      const requestDeserialize = (bytes: Buffer): unknown => {
        if (bytes.length <= SHORT_BYTES_MAX) return method.requestDeserialize(bytes) as unknown;
        throw new Error(`a request must be at most ${SHORT_BYTES_MAX} bytes, got ${bytes.length}`);
      };
      return [name, { ...method, requestDeserialize }];
    }),
  );
}
