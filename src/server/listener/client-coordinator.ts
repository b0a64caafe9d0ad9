// The engine for one request. It tells admission control whether the client still waits, and records
// the request's writes.

import type { OperationRequest } from '../../engine/commands/index.ts';
import { gidsOf } from '../../engine/execution/index.ts';
import type { Coordinator, ListFilter, TopicFilter } from '../../engine/operations/index.ts';
import type { RequestWrites } from './writes.ts';

type Method = Exclude<keyof Coordinator, 'isRemote'>;
type Result<Name extends Method> = ReturnType<Required<Coordinator>[Name]>;

export class ClientCoordinator implements Coordinator {
  readonly isRemote: boolean | undefined;
  readonly #engine: Coordinator;
  readonly #isGone: () => boolean;
  readonly #writes: RequestWrites | undefined;

  constructor(engine: Coordinator, isGone: () => boolean, writes: RequestWrites | undefined) {
    this.isRemote = engine.isRemote;
    this.#engine = engine;
    this.#isGone = isGone;
    this.#writes = writes;
  }

  async execute(request: OperationRequest, timeoutMs: number): Result<'execute'> {
    const outcome = await this.#engine.execute(request, timeoutMs, this.#isGone);
    this.#writes?.recordOutcome(outcome, gidsOf(request)[0]);
    return outcome;
  }

  clusterVersion(): number {
    return this.#engine.clusterVersion();
  }

  isStored(gid: string): boolean {
    return this.#engine.isStored?.(gid) === true;
  }
  waitResult(gid: string, progressAfter?: number): Result<'waitResult'> {
    return this.#engine.waitResult(gid, progressAfter);
  }
  query(gid: string): Result<'query'> {
    return this.#engine.query(gid);
  }
  readBack(gid: string): Result<'readBack'> {
    return this.#engine.readBack(gid);
  }
  list(filter: ListFilter): Result<'list'> {
    return this.#engine.list(filter);
  }
  topics(filter: TopicFilter): Result<'topics'> {
    return this.#engine.topics(filter);
  }
  dueLaterThan(afterMs: number, limit: number): Result<'dueLaterThan'> {
    return this.#engine.dueLaterThan(afterMs, limit);
  }
}
