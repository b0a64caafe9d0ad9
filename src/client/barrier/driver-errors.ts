// Finds a database's error code, also in the errors that ORMs wrap around the driver's.

/** Of MySQL and of PostgreSQL. */
const DEADLOCK_CODES = ['1213', '40P01'];
/** Where ORMs keep the driver's error, and where that has its code. */
const WRAPPED = ['cause', 'driverError', 'meta', 'driverAdapterError'];
const CODES = ['code', 'errno', 'originalCode'];
const WRAPPERS_MAX = 5;

/** The error and those within it. */
export function unwrap(error: unknown, depth = 0): Readonly<Record<string, unknown>>[] {
  if (typeof error !== 'object' || error === null || depth > WRAPPERS_MAX) return [];
  const fields = error as Readonly<Record<string, unknown>>;
  return [fields, ...WRAPPED.flatMap((key) => unwrap(fields[key], depth + 1))];
}

export function hasCode(error: unknown, codes: readonly string[]): boolean {
  return unwrap(error).some((inner) => CODES.some((key) => codes.includes(String(inner[key]))));
}

export function isDeadlock(error: unknown): boolean {
  return hasCode(error, DEADLOCK_CODES);
}
