// The commit points of one execution. A commit is no step and has no row: the journal only says
// which steps are final. So a deploy can add, move or remove one. Pure.
//
// Invariants
//   CM1. A commit is passed only while no call or code is pending, and no refusal is unhandled. So
//        it never keeps one half of what a parallel branch is doing.
//   CM2. It is recorded before the steps and the failure that follow it.

import { WatchedPromise } from '../calls.ts';
import { UsageError } from '../errors.ts';
import type { WorkflowEvent } from './wire.ts';

interface Waiting {
  readonly promise: WatchedPromise<void>;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class CommitPoints {
  readonly #waiting: Waiting[] = [];
  /** The steps whose success the function has seen since the last commit. */
  readonly #succeeded: string[] = [];
  readonly #unrecorded: string[] = [];

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** For a step that is not yet final in the journal. */
  noteSuccess(name: string): void {
    this.#succeeded.push(name);
  }

  request(): Promise<void> {
    let settle!: Omit<Waiting, 'promise'>;
    const promise = new WatchedPromise<void>((resolve, reject) => {
      settle = { resolve, reject };
    });
    this.#waiting.push({ promise, ...settle });
    return promise;
  }

  /** Without `await`, a commit would also cover the steps behind it. */
  missingAwait(): UsageError | undefined {
    return this.#waiting.some(({ promise }) => !promise.isAwaited)
      ? new UsageError('flow.commit() must be awaited at once')
      : undefined;
  }

  /** CM1. With an unhandled error nothing is committed, and the commit throws it. */
  settle(unhandled: readonly unknown[]): void {
    if (unhandled.length === 0) this.#unrecorded.push(...this.#succeeded.splice(0));
    for (const { resolve, reject } of this.#waiting.splice(0)) {
      if (unhandled.length === 0) resolve();
      else reject(unhandled[0]);
    }
  }

  get hasEvent(): boolean {
    return this.#unrecorded.length > 0;
  }

  takeEvent(): WorkflowEvent {
    return { type: 'commit', steps: this.#unrecorded.splice(0) };
  }
}
