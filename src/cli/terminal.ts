// The CLI's port for terminal I/O. main.ts passes the process's streams, and tests pass fakes.

export type Output = NodeJS.WritableStream & {
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly rows?: number;
  readonly fd?: number;
};

export interface Terminal {
  /** A function, because opening the standard input takes time, and few commands need it. */
  readonly stdin: () => NodeJS.ReadableStream & {
    readonly isTTY?: boolean;
    readonly setRawMode?: (isRaw: boolean) => unknown;
  };
  /** Only results are written to stdout. */
  readonly stdout: Output;
  readonly stderr: Output;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  readonly nowMs: () => number;
}

/** The width of output that does not go to a terminal. */
const COLUMNS = 100;

export function columnsOf({ columns = 0 }: Output): number {
  return columns > 0 ? columns : COLUMNS;
}
