// grpc.reflection.v1alpha, for tools without proto files. They look up a file, a service, a method
// or a message by name, and get the file with its imports.
//
// @grpc/reflection buffers responses without a bound for a client that does not read them, and looks
// for its proto files outside a bundle.

import {
  type ServerDuplexStream,
  status as Status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import {
  EMPTY_FILE,
  type LoadedService,
  loadService,
  type ProtoFile,
  protoFiles,
} from './protos.ts';

interface ReflectionRequest {
  readonly host: string;
  /** Which of the following is set. */
  readonly message_request?: string;
  readonly file_by_filename?: string;
  readonly file_containing_symbol?: string;
}
type Reflection = ServerDuplexStream<ReflectionRequest, object>;

export const reflectionProto = loadService(
  'reflection.proto',
  'grpc.reflection.v1alpha.ServerReflection',
);

/** `service` is offered by the file of this name. */
export interface ReflectedService {
  readonly file: string;
  readonly service: LoadedService;
}

interface Index {
  readonly files: ReadonlyMap<string, ProtoFile>;
  readonly fileOfSymbol: ReadonlyMap<string, string>;
}

function indexOf(reflected: readonly ReflectedService[]): Index {
  const files = new Map<string, ProtoFile>();
  const fileOfSymbol = new Map<string, string>();
  for (const { file, service } of reflected) {
    for (const found of protoFiles(service.all, file)) files.set(found.name, found);
    for (const symbol of Object.keys(service.all)) {
      const imported = symbol.startsWith('google.protobuf.');
      fileOfSymbol.set(symbol, imported ? EMPTY_FILE : file);
    }
    for (const method of Object.keys(service.definition)) {
      fileOfSymbol.set(`${service.name}.${method}`, file);
    }
  }
  return { files, fileOfSymbol };
}

export class ReflectionService {
  readonly #reflected: readonly ReflectedService[];
  readonly #services: readonly string[];
  #cachedIndex: Index | undefined;

  constructor(reflected: readonly ReflectedService[]) {
    this.#reflected = reflected;
    this.#services = reflected.map(({ service }) => service.name).sort();
  }

  /** Built on the first request, because it would slow every start. */
  get #index(): Index {
    this.#cachedIndex ??= indexOf(this.#reflected);
    return this.#cachedIndex;
  }

  get implementation(): UntypedServiceImplementation {
    return {
      ServerReflectionInfo: (call: Reflection) => {
        call.on('data', (request: ReflectionRequest) => {
          const wantsMore = call.write({
            valid_host: request.host,
            original_request: request,
            ...this.#respond(request),
          });
          if (wantsMore) return;
          // Backpressure: responses that the client does not read would pile up here.
          call.pause();
          call.once('drain', () => call.resume());
        });
        call.on('end', () => call.end());
        call.on('error', () => call.end());
      },
    };
  }

  #respond(request: ReflectionRequest): object {
    switch (request.message_request ?? '') {
      case 'list_services':
        return {
          list_services_response: { service: this.#services.map((name) => ({ name })) },
        };
      case 'file_by_filename':
        return this.#file(request.file_by_filename ?? '');
      case 'file_containing_symbol':
        return this.#file(this.#index.fileOfSymbol.get(request.file_containing_symbol ?? '') ?? '');
      case 'all_extension_numbers_of_type':
      case 'file_containing_extension':
        return problem(Status.NOT_FOUND, 'there are no extensions');
      default:
        return problem(Status.INVALID_ARGUMENT, 'no message_request');
    }
  }

  #file(name: string): object {
    const { files } = this.#index;
    const file = files.get(name);
    if (file === undefined) return problem(Status.NOT_FOUND, 'not found');
    const imported = file.dependencies.flatMap((dependency) => files.get(dependency) ?? []);
    const descriptors = [file, ...imported].map(({ descriptor }) => descriptor);
    return { file_descriptor_response: { file_descriptor_proto: descriptors } };
  }
}

function problem(code: Status, message: string): object {
  return { error_response: { error_code: code, error_message: message } };
}
