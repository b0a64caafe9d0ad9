// Time, randomness and logging as ports, so that the simulator can replace them (system.ts has the
// real ones).

export type Cancel = () => void;

export interface Clock {
  /** Milliseconds, monotonic, fractional allowed. */
  monotonicMs(): number;
  wallMs(): number;
  after(delayMs: number, run: () => void): Cancel;
  /** Runs after the I/O that has already arrived has been processed (setImmediate). */
  defer(run: () => void): void;
}

export interface Random {
  /** Uniform in [0, 1). */
  next(): number;
}

/** A broken invariant or a failed disk: stops the process (in production it does not return). */
export type Fatal = (error: Error, context: Readonly<Record<string, unknown>>) => void;

export interface Logger {
  /** Hot paths check this before they build the fields of a debug line. Absent means false. */
  isDebugging?(): boolean;
  debug(fields: Readonly<Record<string, unknown>>, message: string): void;
  info(fields: Readonly<Record<string, unknown>>, message: string): void;
  warn(fields: Readonly<Record<string, unknown>>, message: string): void;
  error(fields: Readonly<Record<string, unknown>>, message: string): void;
}
