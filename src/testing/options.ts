// Rejects unknown options: a misspelt one would silently weaken a test.

export function checkOptions(given: unknown, known: readonly string[]): void {
  if (typeof given !== 'object' || given === null) {
    throw new TypeError(`the options must be an object, got ${String(given)}`);
  }
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw new TypeError(`unknown option "${unknown}"; there are ${known.join(', ')}`);
}
