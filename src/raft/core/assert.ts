// Assertions, which also run in production: a node with a broken invariant must stop before it
// writes or sends anything more.

/** A bug here or in a peer, never an operational failure. */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}

/** On a hot path, pass a constant message, or a function if it has numbers: formatting is slow. */
export function assertThat(condition: boolean, what: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantViolation(typeof what === 'string' ? what : what());
}

/** For values that an earlier check guarantees. Throws if there is none after all. */
export function defined<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new InvariantViolation(`${what} is missing`);
  return value;
}
