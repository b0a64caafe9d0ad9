// Where the instances of a service are listed, if its target is more than a host and a port.
//
// A directory only answers questions. Does not own: when it is asked, the last good answer, the
// addresses of the hosts that it names, the egress policy, and health (endpoints.ts).

export interface Instance {
  /** A name, or an address without brackets. */
  readonly host: string;
  readonly port: number;
  /**
   * Its share of the calls among those of its priority. With 0 it is called only when none with a
   * weight works.
   */
  readonly weight: number;
  /** The lowest that has a working instance gets all calls. */
  readonly priority: number;
  /**
   * The name that its certificate must have, and under which the egress policy checks it. Often it
   * is `host`.
   */
  readonly name: string;
}

export interface Directory {
  /**
   * While a target is called, it is asked about again after this time, and sooner if no instance
   * works.
   */
  readonly refreshMs: number;
  /** `target`: the origin of a URL of HTTP, or `GrpcUrl.target`. */
  lists(target: string): boolean;
  /**
   * It must end in bounded time. An empty list says that there is no instance. A rejection says
   * that nothing could be learnt, so the last answer stays in use; operators see its message.
   */
  find(target: string): Promise<readonly Instance[]>;
}
