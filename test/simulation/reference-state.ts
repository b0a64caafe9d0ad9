// The state as it must be: every committed entry, executed a second time on a plain map.
//
// A leader executes on its own view of what is not applied yet, the log carries what came out, and every node
// puts that into its layers, flushes them, and reads them again. Equal digests only prove that the nodes did so
// with the same entries. This proves that they are right: the commands of each entry are executed again, on the
// state before it, and must come to the same; and in the end every node must hold this state, index keys
// included. It also counts what each command reads (P8).

import type { AppliedEntry, CommandEntry } from '../../src/engine/commands/index.ts';
import { Machine } from '../../src/engine/machine/index.ts';
import {
  DamagedRecordError,
  decodeHistoryRecord,
  definitionKey,
  gidOfChangedKey,
  historyKey,
  IncompleteTransactionError,
  isHistoryKey,
  type Key,
  type MutableState,
  stateKey,
  watermarkOf,
} from '../../src/engine/state/index.ts';
import { encodeOutcomes } from '../../src/engine/wire/index.ts';
import { InvariantViolation } from '../../src/raft/index.ts';
import { moveIndexKeys } from '../support/index-keys.ts';
import { describeApplied } from './describe-applied.ts';
import { FEATURES } from './features.ts';
import { imageOf, type StateImage } from './state-image.ts';
import { InvariantViolated } from './violation.ts';

/** The budget of command-budget.ts, and one more of the largest transactions that clients send. */
const COMMAND_READ_BYTES_MAX = 2 * 1024 * 1024 + 128 * 1024;

interface Executed {
  readonly entry: CommandEntry;
  applied: AppliedEntry;
}

export class ReferenceState {
  readonly #machine = new Machine({ features: FEATURES.map(({ machine }) => machine) });
  readonly #state = new PlainState();
  readonly #executed = new Map<string, Executed>();
  readonly #changeCounts: { readonly index: number; readonly count: number }[] = [];
  #lastIndex = 0;
  readonly stats = { readBytesMax: 0 };

  /** A leader has made an entry. It may never be committed. */
  executed(entry: CommandEntry, applied: AppliedEntry): void {
    this.#executed.set(placeOf(entry), { entry, applied });
  }

  /** A node applies an entry. Returns what its leader knew of it: how transactions changed. */
  applied(entry: AppliedEntry, lostGids: ReadonlySet<string>): AppliedEntry {
    const executed = this.#executed.get(placeOf(entry));
    if (executed === undefined) {
      throw new InvariantViolated('P3', `entry ${placeOf(entry)} was made by nobody`);
    }
    const { applied } = executed;
    if (Buffer.compare(encodeOutcomes(entry), encodeOutcomes(applied)) !== 0) {
      throw new InvariantViolated(
        'P3',
        `entry ${placeOf(entry)} has other outcomes than its leader saw`,
      );
    }
    // The machine contains a failed assertion, which would hide the bug from the other checks.
    const failed = applied.faults.find(({ fault }) => fault instanceof InvariantViolation);
    if (failed !== undefined)
      throw new InvariantViolated('ASSERT', `${failed.gid}: ${failed.fault.message}`);
    if (entry.index > this.#lastIndex) {
      this.#lastIndex = entry.index;
      this.#loseRecords(applied.faults, lostGids);
      const watermarkMs = watermarkOf(this.#state);
      this.#executeAgain(executed);
      this.#addExpired(executed, watermarkMs ?? 0);
    }
    return executed.applied;
  }

  /** Of the commands that were executed. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#state.values.get(key);
  }

  /** As it was after the entry at `index`. */
  image(index: number): StateImage {
    const changeCount = this.#changeCounts.findLast((one) => one.index <= index)?.count ?? 0;
    return imageOf(0, index, [...this.#state.after(changeCount)]);
  }

  /** The watermark names no transactions. The checks are told of each that it has deleted. */
  #addExpired(executed: Executed, beforeMs: number): void {
    const afterMs = watermarkOf(this.#state) ?? 0;
    if (afterMs < beforeMs) throw new InvariantViolated('RETENTION', 'the watermark goes back');
    if (afterMs === beforeMs) return;
    const { values } = this.#state;
    const changes = [...executed.applied.changes];
    for (const [key, bytes] of values) {
      if (!isHistoryKey(key)) continue;
      const gid = gidOfChangedKey(key)!;
      const { expiresMs, status } = decodeHistoryRecord(bytes);
      const isLive = values.has(stateKey(gid)) || changes.some((one) => one.gid === gid);
      if (expiresMs > beforeMs && expiresMs <= afterMs && !isLive)
        changes.push({ gid, before: status, after: undefined, opId: undefined });
    }
    executed.applied = { ...executed.applied, changes };
  }

  #executeAgain({ entry, applied }: Executed): void {
    const execution = this.#machine.begin(entry, this.#state);
    for (const command of entry.commands) {
      this.#state.readBytes = 0;
      execution.run(command);
      const { readBytes } = this.#state;
      this.stats.readBytesMax = Math.max(this.stats.readBytesMax, readBytes);
      if (readBytes > COMMAND_READ_BYTES_MAX)
        throw new InvariantViolated(
          'P8',
          `a ${command.kind} in entry ${placeOf(entry)} reads ${readBytes} bytes`,
        );
    }
    const again = describeApplied(execution.end());
    this.#changeCounts.push({ index: entry.index, count: this.#state.changeCount });
    const before = describeApplied(applied);
    if (again !== before) {
      throw new InvariantViolated(
        'P3',
        `entry ${placeOf(entry)} was executed as\n    ${before}\n  on the state before it, it is\n    ${again}`,
      );
    }
  }

  /**
   * A leader that has lost a record fails the commands for its transaction. They must then change
   * nothing, and the rest of the entry must be right.
   */
  #loseRecords(faults: AppliedEntry['faults'], lostGids: ReadonlySet<string>): void {
    const { unreadable } = this.#state;
    unreadable.clear();
    for (const { gid, fault } of faults) {
      if (fault instanceof DamagedRecordError) {
        unreadable.set(historyKey(fault.gid), fault);
        continue;
      }
      if (!(fault instanceof IncompleteTransactionError) || !lostGids.has(gid)) continue;
      unreadable.set(definitionKey(fault.gid), fault).set(stateKey(fault.gid), fault);
      this.#machine.forget();
    }
  }
}

function placeOf({ index, term }: { readonly index: number; readonly term: number }): string {
  return `${index}/${term}`;
}

class PlainState implements MutableState {
  readonly values = new Map<Key, Uint8Array>();
  readonly unreadable = new Map<Key, Error>();
  readBytes = 0;
  /** For each change, the value that it replaced. */
  readonly #before: Replaced[] = [];

  get changeCount(): number {
    return this.#before.length;
  }

  /** The values as they were after so many changes. */
  after(changeCount: number): ReadonlyMap<Key, Uint8Array> {
    const values = new Map(this.values);
    undo(values, this.#before.slice(changeCount));
    return values;
  }

  get(key: Key): Uint8Array | undefined {
    const fault = this.unreadable.get(key);
    if (fault !== undefined) throw fault;
    const value = this.values.get(key);
    this.readBytes += value?.length ?? 0;
    return value;
  }

  put(key: Key, value: Uint8Array): void {
    this.#before.push([key, this.values.get(key)]);
    this.values.set(key, value);
  }

  delete(key: Key): void {
    this.#before.push([key, this.values.get(key)]);
    this.values.delete(key);
  }

  reindex(name: string, before: readonly string[], after: readonly string[]): void {
    moveIndexKeys(this, name, before, after);
  }

  savepoint(): () => void {
    const { changeCount } = this;
    return () => undo(this.values, this.#before.splice(changeCount));
  }
}

type Replaced = readonly [Key, Uint8Array | undefined];

function undo(values: Map<Key, Uint8Array>, changes: readonly Replaced[]): void {
  for (const [key, value] of changes.toReversed()) {
    if (value === undefined) values.delete(key);
    else values.set(key, value);
  }
}
