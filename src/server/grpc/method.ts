// A unary method, as the gRPC server needs it.

import type { Actor } from '../../engine/commands/index.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { AdmissionRule } from '../listener/admission.ts';
import type { Reply } from '../listener/reply.ts';
import type { InvalidStatus } from './status.ts';

export interface Method<Message = never> extends AdmissionRule {
  readonly name: string;
  /** The gid, if the call is its transaction's first request. The message is not validated yet. */
  readonly newGid?: (message: Message) => string | undefined;
  /** The gRPC status that dtm returns if this request is invalid. */
  readonly invalid: (message: Message) => InvalidStatus;
  /** Resolves to the message of the response. */
  readonly handle: (coordinator: Coordinator, message: Message) => Promise<Reply<object>>;
}

/** A method that is served without the engine, and so also during startup. */
export interface StandaloneMethod {
  readonly name: string;
  handle(actor: Actor): object;
}
