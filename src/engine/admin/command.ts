// An admin command is a replicated change of anything but dtm's transactions and topics. Like a
// client's request, it is deduplicated by an operation id (execution/sessions.ts), so it runs
// exactly once across leader changes. Input and result are JSON, and the node that received the
// request has validated the input.

import type { Permission } from '../../contract/index.ts';
import type { AdminOutcome } from '../commands/index.ts';
import type { AdminContext } from '../execution/index.ts';

export interface AdminCommand<Input = never, Result = unknown> {
  /** Nodes of different versions exchange the name, so it never changes. */
  readonly name: string;
  /** The required permission, which the leader checks again. Null: no permission is needed. */
  readonly needs: Permission | null;
  /** The cluster version that it waits for, if the previous release does not know the command. */
  readonly since?: number;
  /**
   * Deterministic and synchronous. If it rejects the command, it must not have written anything.
   */
  readonly run: (context: AdminContext, input: Input) => AdminOutcome<Result>;
}

export type AdminCommands = ReadonlyMap<string, AdminCommand>;

export type AdminInput<Command extends AdminCommand> = Parameters<Command['run']>[1];

/** Infers the types of input and result from `run`. */
export function adminCommand<Input, Result>(
  command: AdminCommand<Input, Result>,
): AdminCommand<Input, Result> {
  return command;
}
