// The state machine: commands in, state changes and outcomes out. Only the leader executes a
// command, once, and the log carries the effects (replica/leader-execution.ts).
//
// Invariants
//   SM1. The result depends only on the commands, their position in the log, and the state. No
//        clock and no randomness are used.
//   SM2. A command that throws an error changes nothing. A client's operation then returns an
//        error, and a transaction whose call results were to be recorded is parked
//        (docs/reference/glossary.md). So an internal error affects one transaction only. So does a command
//        whose effects are too large for a log entry (execution/command-budget.ts).

import { asError } from '../../base/errors.ts';
import type { AdminCommands } from '../admin/index.ts';
import { hasArchive } from '../admin/index.ts';
import { runIfAllowed } from '../authorization/index.ts';
import type {
  AppliedEntry,
  AppliedOperation,
  Command,
  CommandEntry,
  OperationId,
  TransactionChange,
} from '../commands/index.ts';
import {
  advance,
  CommandBudget,
  CommandTooLargeError,
  gidsOf,
  guardPatterns,
  type IsLarge,
  isFromClient,
  MeteredState,
  PartsCache,
  PatternFault,
  park,
  parkedUntilMs,
  postpone,
  purge,
  QUARANTINED,
  recordAheadOfWall,
  recordClockCheck,
  recordTimeJump,
  Sessions,
  type TableDeps,
  TopicTable,
  TransactionCache,
  TransactionTable,
  timeJumpsOf,
} from '../execution/index.ts';
import { createPatterns, type Patterns } from '../patterns/index.ts';
import {
  DamagedRecordError,
  type DecodedParts,
  IncompleteTransactionError,
  isLarge,
  type MutableState,
  quarantineCopy,
} from '../state/index.ts';
import {
  ACCEPTED_BEFORE,
  error,
  NOT_FINALIZED,
  type OperationResult,
} from '../transaction/index.ts';
import { sizeOfCommand } from '../wire/index.ts';
import { commandsByName } from './admin-commands.ts';
import { type FindPlanned, findPlannedOf, type MachineFeature } from './feature.ts';

export interface MachineOptions {
  readonly features?: readonly MachineFeature[];
  /** For tests. */
  readonly patterns?: Patterns;
  /** For tests: decides which transactions are large enough to be stored in chunks. */
  readonly isLarge?: IsLarge;
}

interface MachineDeps extends TableDeps {
  readonly commands: AdminCommands;
  readonly findPlanned: FindPlanned;
}

export class Machine {
  readonly #deps: MachineDeps;

  constructor(options: MachineOptions = {}) {
    const { features = [] } = options;
    this.#deps = {
      commands: commandsByName(features.flatMap(({ commands = [] }) => commands)),
      findPlanned: findPlannedOf(features),
      patterns: guardPatterns(options.patterns ?? createPatterns()),
      isLarge: options.isLarge ?? isLarge,
      partsCache: new PartsCache(),
      transactionCache: new TransactionCache(),
      statusListeners: features.flatMap(({ statusListener }) => statusListener?.() ?? []),
      budget: new CommandBudget(),
    };
  }

  /** Drops the caches, because another leader executes from now on. */
  forget(): void {
    this.#deps.transactionCache.clear();
    forgetCaches(this.#deps);
  }

  /** What commands have decoded of a large transaction, so that readers need not decode it again. */
  decodedPartsOf(gid: string): DecodedParts | undefined {
    return this.#deps.partsCache.get(gid);
  }

  /** Executes commands one after the other, as those of the entry at `position`. */
  begin(position: EntryPosition, state: MutableState): Execution {
    return new Execution(position, state, this.#deps);
  }

  /** All commands of an entry at once. */
  execute(entry: CommandEntry, state: MutableState): AppliedEntry {
    const execution = this.begin(entry, state);
    for (const command of entry.commands) execution.run(command);
    return execution.end();
  }
}

function forgetCaches({ statusListeners }: MachineDeps): void {
  for (const listener of statusListeners) listener.forget();
}

/** The reason is stored, so it omits texts that differ between Node versions. */
function reasonOf(fault: Error | undefined): string {
  if (fault instanceof CommandTooLargeError) return fault.message;
  return fault instanceof PatternFault ? fault.reason : 'internal error';
}

type EntryPosition = Omit<CommandEntry, 'commands'>;
type OperationCommand = Extract<Command, { readonly kind: 'operation' }>;

/** The execution of one log entry's commands. It collects their changes and outcomes. */
export class Execution {
  readonly #position: EntryPosition;
  readonly #unmetered: Pick<MutableState, 'savepoint'>;
  readonly #state: MutableState;
  readonly #deps: MachineDeps;
  readonly #sessions: Sessions;
  readonly #topics: TopicTable;
  #table: TransactionTable;
  readonly #changes: TransactionChange[] = [];
  readonly #operations: AppliedOperation[] = [];
  readonly #rejectedOperations: OperationId[] = [];
  readonly #sessionsOpened: { readonly nodeId: number; readonly bootId: number }[] = [];
  readonly #faults: { readonly gid: string; readonly fault: Error }[] = [];
  #comparison: AppliedEntry['comparison'];

  constructor(position: EntryPosition, state: MutableState, deps: MachineDeps) {
    this.#position = position;
    this.#unmetered = state;
    this.#state = new MeteredState(state, deps.budget);
    this.#deps = deps;
    this.#sessions = new Sessions(state);
    this.#topics = new TopicTable(this.#state, position.timeMs);
    this.#table = this.#newTable();
    if (position.timeJump !== undefined) recordTimeJump(state, position.timeJump);
    if (position.clockCheck !== undefined)
      recordClockCheck(state, position.timeMs, position.clockCheck);
    if (position.aheadOfWallUntilMs !== undefined && position.isOutdated !== true)
      recordAheadOfWall(state, position.aheadOfWallUntilMs);
    if (position.copied !== undefined) quarantineCopy(state, position.copied);
  }

  run(command: Command): void {
    this.#deps.budget.reset(sizeOfCommand(command));
    switch (command.kind) {
      case 'openSession': {
        const { nodeId, bootId } = command;
        if (this.#sessions.open(nodeId, bootId)) {
          this.#sessionsOpened.push({ nodeId, bootId });
        }
        return;
      }
      case 'operation':
        this.#operate(command);
        return;
      case 'advance':
        this.#advance(command);
        return;
      case 'park':
        this.#try(command.gid, () => park(this.#context, command));
        return;
      case 'postpone':
        this.#try(command.gid, () => postpone(this.#context, command));
        return;
      case 'purge':
        this.#purge(command.gids);
        return;
      case 'compare':
        this.#comparison ??= command.comparison;
        return;
    }
  }

  end(): AppliedEntry {
    this.#sessions.flush();
    const { index, term, timeMs } = this.#position;
    return {
      index,
      term,
      timeMs,
      changes: this.#changes,
      changedGids: [],
      operations: this.#operations,
      rejectedOperations: this.#rejectedOperations,
      sessionsOpened: this.#sessionsOpened,
      comparison: this.#comparison,
      faults: this.#faults,
    };
  }

  get #context() {
    const { timeMs, aheadOfWallMs = 0, term, fullTargets } = this.#position;
    const { patterns } = this.#deps;
    return {
      state: this.#state,
      table: this.#table,
      topics: this.#topics,
      patterns,
      timeMs,
      aheadOfWallMs,
      term,
      fullTargets,
    };
  }

  /**
   * Deletes expired transactions, unless an archive is configured, whose task does that. Stops
   * early when the command has spent its budget. The leader finds the rest in its next pass.
   */
  #purge(gids: readonly string[]): void {
    if (hasArchive(this.#state)) return;
    const jumps = timeJumpsOf(this.#state);
    for (const gid of gids) {
      if (this.#table.isBudgetSpent) return;
      this.#try(gid, () => purge(this.#context, gid, jumps));
    }
  }

  #operate({ opId, lowestOpenSeq, request }: OperationCommand): void {
    const admission = this.#sessions.admit(opId, lowestOpenSeq);
    if (admission.kind === 'rejected') this.#rejectedOperations.push(opId);
    if (admission.kind === 'repeat') this.#operations.push({ opId, result: admission.result });
    if (admission.kind !== 'run') return;
    const { state, table, topics, patterns, timeMs, aheadOfWallMs, term } = this.#context;
    const { index, behindMs = 0, fullTargets, ownCallsOf } = this.#position;
    const context = {
      state,
      table,
      topics,
      patterns,
      timeMs,
      aheadOfWallMs,
      behindMs,
      term,
      index,
      opId,
      fullTargets,
      ownCallsOf,
      actor: request.requester?.actor,
      sessions: this.#sessions,
      findPlanned: this.#deps.findPlanned,
    };
    const { isOutdated = false, isQuarantined = false } = this.#position;
    const run = (): OperationResult => {
      if (isOutdated) return NOT_FINALIZED;
      if (isQuarantined && isFromClient(request)) return QUARANTINED;
      return runIfAllowed(context, request, this.#deps.commands);
    };
    const result = this.#try(gidsOf(request)[0] ?? '', run) ?? this.#resultOfFault();
    // A `directive` is an admin command.
    if (request.kind === 'directive') forgetCaches(this.#deps);
    this.#sessions.remember(opId, result);
    this.#operations.push({ opId, result });
  }

  #resultOfFault(): OperationResult {
    const fault = this.#faults.at(-1)?.fault;
    // Reported as OVERLOADED, the only result code for which nodes of every version respond with
    // 503.
    if (fault instanceof DamagedRecordError)
      return { kind: 'error', code: 'OVERLOADED', message: fault.message };
    if (fault instanceof IncompleteTransactionError)
      return { kind: 'error', code: ACCEPTED_BEFORE, message: fault.message };
    return error(`nothing was changed: ${reasonOf(fault)}`);
  }

  /** Records the results of calls to services, and any decision to commit or roll back. */
  #advance(command: Extract<Command, { readonly kind: 'advance' }>): void {
    const { gid } = command;
    const fault = this.#try(gid, () => ({ ofPattern: advance(this.#context, command) }));
    if (fault?.ofPattern !== undefined) this.#faults.push({ gid, fault: fault.ofPattern });
    if (fault !== undefined) return;
    // The command threw, so park the transaction. Otherwise the leader would propose the same
    // command again, at once and forever.
    const reason = `${reasonOf(this.#faults.at(-1)?.fault)} while recording a result`;
    this.#deps.budget.reset();
    const untilMs = parkedUntilMs(undefined, this.#position.timeMs);
    this.#try(gid, () => park(this.#context, { kind: 'park', gid, reason, untilMs }));
  }

  /**
   * Undefined if `run` threw. Its changes are then rolled back (SM2). On a state without
   * savepoints, any error but a `PatternFault` is rethrown instead.
   */
  #try<T>(gid: string, run: () => T): T | undefined {
    const rollBack = this.#unmetered.savepoint?.();
    const changeCount = this.#changes.length;
    try {
      const result = run();
      this.#deps.budget.checkLimit();
      return result;
    } catch (thrown) {
      if (rollBack === undefined && !(thrown instanceof PatternFault)) throw thrown;
      rollBack?.();
      this.#changes.length = changeCount;
      // The old table may have cached chunks of large transactions from the failed command.
      this.#table = this.#newTable();
      const fault = asError(thrown);
      this.#faults.push({ gid, fault });
      return undefined;
    }
  }

  #newTable(): TransactionTable {
    return new TransactionTable(this.#state, this.#deps, this.#position, this.#changes);
  }
}
