// The refusals that a program has created at startup, such as `const NO_FUNDS = new FailureError(…)`.
// A handler may compare them with `===`, so a barrier gives a repeat the same object.

const CONSTANTS_MAX = 256;

const constants: WeakRef<Error>[] = [];
let isStartup = true;

export function noteFailure(error: Error): void {
  if (isStartup && constants.length < CONSTANTS_MAX) constants.push(new WeakRef(error));
}

/** Called by the first barrier call. */
export function endStartup(): void {
  isStartup = false;
}

/** Undefined unless exactly one constant has this message. */
export function constantWith(message: string): Error | undefined {
  const found = constants.map((ref) => ref.deref()).filter((error) => error?.message === message);
  return found.length === 1 ? found[0] : undefined;
}

export function isConstant(error: Error): boolean {
  return constants.some((ref) => ref.deref() === error);
}
