// The gid of a transaction, or the id of a signal, on its way to the cluster.

import type { Attempt } from './attempt.ts';

/** `isRemembered`: the request must ask for a long retention. */
export type Request<T> = (isRemembered: boolean, id: string) => Promise<T>;

export interface RequestId {
  /** Reading it fixes it. A request gets its id as an argument instead. */
  readonly value: string;
  /** Set if the id follows from its position. */
  readonly attempt?: Attempt | undefined;
  /** If present, `attempt` is known only once this has resolved. */
  settle?(): Promise<void>;
  /** Wraps the request that first stores the id. */
  send<T>(request: Request<T>): Promise<T>;
}
