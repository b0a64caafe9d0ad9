// What the comparison knows of a system's running servers.

export interface Servers {
  readonly version: string;
  /** For the system's `connect`. */
  readonly addresses: readonly string[];
  /** Their CPU time is counted, with that of their children. */
  readonly pids: readonly number[];
}

/** Registers what must be stopped at the end, so that a start that fails half-way leaves nothing. */
export type Defer = (stop: () => Promise<unknown>) => void;

export type StartServers = (nodes: number, defer: Defer) => Promise<Servers>;
