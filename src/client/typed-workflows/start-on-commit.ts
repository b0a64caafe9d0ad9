// Starts a typed workflow if, and only if, a local transaction commits.

import { checkFunctionFor, SqliteBarrier, type SqliteDatabase } from '../barrier/sqlite.ts';
import type { Context } from '../context.ts';
import { checkFields } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import {
  checkOnCommit,
  ON_COMMIT_OPTIONS,
  type OnCommitOptions,
} from '../transactions/on-commit.ts';
import { startOnCommit } from '../transactions/prepared-start.ts';
import { concurrencyOptionsOf } from '../transactions/transaction.ts';
import { checkWorkflow, type Signals, type Workflow } from './definition.ts';
import { type Host, WorkflowHandle } from './handle.ts';
import { checkInput } from './start.ts';
import {
  checkDestination,
  type Destination,
  type RemoteStartOptions,
  rootStartRequest,
  START_OPTIONS,
  type WorkflowStartOptions,
} from './start-request.ts';
import { sentJson, WorkflowWire } from './wire.ts';
import { isServerless } from './worker/serverless.ts';

export interface StartOnCommitOptions<Connection, Input = unknown>
  extends Omit<OnCommitOptions<Connection>, 'queue'>,
    Omit<WorkflowStartOptions, 'onConflict'> {
  /** The idempotency key of the local transaction, and the workflow's gid. */
  readonly gid: string;
  /** Only for a SQLite barrier, whose function cannot return the input. */
  readonly input?: Input;
}

export interface RemoteStartOnCommitOptions<Connection, Input = unknown>
  extends StartOnCommitOptions<Connection, Input>,
    Pick<RemoteStartOptions, 'callback' | 'serverless'> {}

/** Returns the workflow's input. On SQLite it is synchronous, and returns nothing. */
export type SaveInput<Connection, Input> = (
  connection: Connection,
) => Input | Promise<Input> | (Connection extends SqliteDatabase ? Awaited<Promise<void>> : never);

const ALL = { ...START_OPTIONS, ...ON_COMMIT_OPTIONS, input: true } as const;
const OPTIONS = Object.fromEntries(Object.entries(ALL).filter(([option]) => option !== 'queue'));

export function checkStartOnCommit(options: object, more: object = {}): void {
  checkFields(options, 'the options of startOnCommit', { ...OPTIONS, ...more });
}

export async function startWorkflowOnCommit<Connection, Result, Declared extends Signals, Progress>(
  { context, host }: { readonly context: Context; readonly host?: Host },
  workflow: Workflow<unknown, Result, Declared, Progress>,
  options: StartOnCommitOptions<Connection> & Destination,
  save: (connection: Connection) => unknown,
): Promise<WorkflowHandle<Result, Declared, Progress>> {
  checkWorkflow(workflow);
  checkDestination(options);
  checkOnCommit(concurrencyOptionsOf(options));
  checkFunctionFor(options.barrier, save);
  const isSqlite = options.barrier instanceof SqliteBarrier;
  if (isSqlite !== 'input' in options)
    throw new UsageError(
      isSqlite
        ? 'on SQLite, give the input as the option input, because the start is prepared first'
        : 'the option input is only for SQLite. Return the input from the function',
    );
  const remote = { ...options, serverless: isServerless(options.serverless) };
  // Without a check-back URL, the workflow's queue also carries the check-back.
  const { queue, ...byUrl } = options;
  const local =
    queue === undefined || options.checkBack !== undefined ? byUrl : { ...byUrl, queue };
  const start = await startOnCommit(context, local, {
    id: options.gid,
    run: save,
    async content(ended = { value: options.input }) {
      const json = sentJson(ended.value, 'the input');
      await checkInput(workflow, json);
      return rootStartRequest(workflow, json, remote);
    },
  });
  const wire = new WorkflowWire(context.coordinator);
  return new WorkflowHandle(options.gid, { wire, context, workflow, start, ...(host && { host }) });
}
