// Lends a barrier the connection that a request already holds. If each request took a second one,
// enough of them at once would wait for each other for ever.

import { UsageError } from '../core/errors.ts';

export interface HeldConnection {
  readonly connection: object;
  isInTransaction(): Promise<boolean>;
  /** Ends a connection that must not be used again. */
  close(): void;
}

const borrowed = new WeakSet<object>();

/** Resolves to the function that gives the connection back to its holder. @throws UsageError */
export async function borrow(held: HeldConnection): Promise<(isBroken: boolean) => void> {
  const { connection } = held;
  if (borrowed.has(connection))
    throw new UsageError('a barrier on a single connection makes one call at a time');
  borrowed.add(connection);
  try {
    // The barrier's commit or rollback would also decide about the holder's work.
    if (await held.isInTransaction())
      throw new UsageError("the barrier's connection is in a transaction. End that first");
  } catch (error) {
    borrowed.delete(connection);
    throw error;
  }
  return (isBroken) => {
    borrowed.delete(connection);
    if (isBroken) held.close();
  };
}
