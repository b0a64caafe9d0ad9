// An error for the code of a simulated step. Its stack trace is stored, and the paths in one would
// give a seed another run in each checkout and bundle.

export function stacklessError(message: string): Error {
  return Object.assign(new Error(message), { stack: `Error: ${message}` });
}
