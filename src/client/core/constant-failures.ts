// The refusals that a program has created at startup, such as `const NO_FUNDS = new FailureError(…)`.
// A handler may compare them with `===`, so a barrier gives a repeat the same object.

const CONSTANTS_MAX = 256;

const constants: { readonly message: string; readonly error: WeakRef<Error> }[] = [];
let isStartup = true;

export function noteFailure(error: Error): void {
  if (isStartup && constants.length < CONSTANTS_MAX)
    constants.push({ message: error.message, error: new WeakRef(error) });
}

/** Called by the first barrier call. */
export function endStartup(): void {
  isStartup = false;
}

/** In the order of their creation. */
export function constantsWith(message: string): (Error | undefined)[] {
  return constants.filter((one) => one.message === message).map(({ error }) => error.deref());
}
