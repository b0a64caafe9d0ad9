// Verifies the coordinator's signature on calls to a grpc-js service. It wraps the service
// definition as well as the handlers, because the signature covers the message's raw bytes, which a
// handler no longer has.

import { SIGNATURE_HEADER } from '../../shared/signature/token.ts';
import type { MetadataSource } from '../branches/branch.ts';
import { type BranchGrpcStatus, grpcStatusOf } from '../branches/branch-response.ts';
import { SignatureError, UsageError } from '../core/errors.ts';
import { type SignatureOptions, SignatureVerifier } from './verifier.ts';

interface Method {
  readonly path: string;
  readonly originalName?: string | undefined;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestDeserialize: (bytes: Buffer) => unknown;
}

interface Call {
  readonly metadata: MetadataSource;
  request: unknown;
}

type Handler = (call: Call, callback: (error: BranchGrpcStatus) => void) => void;

const SIGNED_METADATA = ['gid', 'trans_type', 'branch_id', 'op', 'dtm', 'phase2_url'] as const;

/** For `server.addService(...verifiedGrpcService(definition, handlers, signature))`. */
export function verifiedGrpcService<
  Definition extends Readonly<Record<string, Method>>,
  Handlers extends object,
>(definition: Definition, handlers: Handlers, signature: SignatureOptions): [Definition, Handlers] {
  const verifier = new SignatureVerifier(signature);
  const handlersByName = handlers as Readonly<Record<string, Handler | undefined>>;
  const methods: Record<string, Method> = { ...definition };
  const verifying: Record<string, Handler> = {};
  for (const [name, method] of Object.entries(definition)) {
    const handler = handlersByName[name] ?? handlersByName[method.originalName ?? name];
    if (handler === undefined) continue;
    if (method.requestStream || method.responseStream) {
      throw new UsageError(`${method.path} streams, and only unary calls are signed`);
    }
    methods[name] = { ...method, requestDeserialize: (bytes) => bytes };
    verifying[name] = (call, callback) => {
      verify(verifier, method, call)
        .then(() => handler.call(handlers, call, callback))
        .catch((error: unknown) => callback(grpcStatusOf(error)));
    };
  }
  return [methods as Definition, verifying as Handlers];
}

async function verify(verifier: SignatureVerifier, method: Method, call: Call): Promise<void> {
  const body = call.request as Buffer;
  const text = (key: string): string => call.metadata.get(key).join();
  const signature = text(SIGNATURE_HEADER);
  const claims = await verifier.claimsOf({ method: 'POST', url: method.path, signature, body });
  const other = SIGNED_METADATA.find((name) => text(`dtm-${name}`) !== (claims[name] ?? ''));
  if (other !== undefined) {
    throw new SignatureError(`the metadata has another dtm-${other} than the signature`);
  }
  call.request = method.requestDeserialize(body);
}
