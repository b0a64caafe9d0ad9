// What an execution needs of the run that drives it.

export interface ExecutionHost {
  /** The function has taken a step or has ended. */
  changed(): void;
  isCodeRunning(): boolean;
  wallMs(): number;
  /** Work that the function did not await has failed after the execution was closed. */
  leftBehind(error: unknown): void;
}

/** The host of a replay without effects. */
export const NO_HOST: ExecutionHost = {
  changed: () => undefined,
  isCodeRunning: () => false,
  wallMs: () => 0,
  leftBehind: () => undefined,
};
