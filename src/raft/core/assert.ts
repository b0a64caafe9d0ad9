// Assertions of the core. They are also checked in production, because a node with a broken
// invariant must stop before it says anything more.

/** A bug here or in a peer, never an operational failure. */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}

/** Where every entry passes, a text with numbers is given as a function: formatting them is slow. */
export function assertThat(condition: boolean, what: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantViolation(typeof what === 'string' ? what : what());
}

/** For values that an earlier check guarantees. Throws if there is none after all. */
export function defined<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new InvariantViolation(`${what} is missing`);
  return value;
}
