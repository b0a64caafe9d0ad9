/** Resolves to whether the request succeeded. */
export type Request = (gid: string) => Promise<boolean>;

/** The same request through our own code and through the library that it replaces. */
export interface Pair {
  readonly own: Request;
  readonly library: Request;
  /** Of the process in which both run. */
  cpuUsage(): Promise<NodeJS.CpuUsage>;
  close(): Promise<void>;
}
