// What an execution of a workflow's function (execution.ts) needs from the run that drives it
// (run.ts), which does the I/O.

export interface ExecutionHost {
  /** The workflow's function has requested a step, or has ended. */
  changed(): void;
  /** Whether a step that runs local code is in progress. */
  isCodeRunning(): boolean;
  wallMs(): number;
  /** Work that the function did not await has failed after the execution was closed. */
  onLateError(error: unknown): void;
}

/** The host for a replay that only reads the recorded steps, and runs none. */
export const NO_HOST: ExecutionHost = {
  changed: () => undefined,
  isCodeRunning: () => false,
  wallMs: () => 0,
  onLateError: () => undefined,
};
