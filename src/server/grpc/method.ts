// A unary method, as the gRPC server needs it.

import type { Priority } from '../../base/priority.ts';
import type { Actor } from '../../engine/commands/index.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { Reply } from '../listener/reply.ts';
import type { Ticket } from '../listener/ticket.ts';
import type { InvalidStatus } from './status.ts';

export interface Method<Message = never> {
  readonly name: string;
  readonly priority: Priority;
  /** Its calls may wait for a transaction, and its handler tells their ticket. */
  readonly mayWait?: boolean;
  readonly invalid: (message: Message) => InvalidStatus;
  /** Resolves to the message of the response. */
  readonly handle: (
    coordinator: Coordinator,
    message: Message,
    ticket: Ticket,
  ) => Promise<Reply<object>>;
}

/** Answered without the engine: also while it starts. */
export interface StandaloneMethod {
  readonly name: string;
  handle(actor: Actor): object;
}
