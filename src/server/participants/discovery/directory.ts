// A directory (DNS or a registry) lists a service's instances. endpoints.ts does the caching,
// policy and health.

export interface Instance {
  /** A name, or an address without brackets. */
  readonly host: string;
  readonly port: number;
  /**
   * The share of calls within a priority. An instance with 0 is used only if no weighted one works.
   */
  readonly weight: number;
  /** The lowest priority that has a working instance gets all calls. */
  readonly priority: number;
  /** The name for certificate verification and the egress policy. Often equal to `host`. */
  readonly name: string;
}

/** A source of service discovery: DNS SRV records, or a registry. */
export interface Directory {
  /** How often a service in use is looked up again. Sooner if no instance works. */
  readonly refreshMs: number;
  /** Whether this directory resolves `target`, a `CallUrl.origin` or `GrpcUrl.target`. */
  lists(target: string): boolean;
  /**
   * Must end in bounded time. An empty list means no instances. On a rejection the last result
   * stays in use, and operators see the message.
   */
  find(target: string): Promise<readonly Instance[]>;
}
