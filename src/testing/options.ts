// Rejects unknown options: a misspelt one would silently weaken a test.

export function checkOptions(options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null) {
    throw new TypeError(`the options must be an object, got ${String(options)}`);
  }
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw new TypeError(`unknown option "${unknown}"; there are ${known.join(', ')}`);
}
