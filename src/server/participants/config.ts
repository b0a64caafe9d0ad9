// The limits for calls to participants. Every queue, body and cache here has one.

export interface ParticipantsConfig {
  /** Requests in flight to one target, and so HTTP connections; gRPC shares one for up to 100. */
  readonly connectionsPerTargetMax: number;
  /** Calls waiting for a free connection to one target. */
  readonly queuePerTargetMax: number;
  /** Calls waiting for a free connection to any target, HTTP and gRPC each. */
  readonly queueTotalMax: number;
  /**
   * Targets remembered, HTTP and gRPC each. Beyond it, one that is idle is forgotten, or a silent
   * one given up.
   */
  readonly targetsMax: number;
  /** Requests in flight to all targets, HTTP and gRPC each. A target may always have a few. */
  readonly inflightTotalMax: number;
  /** Distinct branch URLs whose parsed form is remembered. */
  readonly parsedUrlsMax: number;
  /** A longer answer is an unknown outcome. */
  readonly answerBytesMax: number;
  /** Memory for the answers over HTTP that are arriving, all together. */
  readonly answersBytesMax: number;
  /** What an outcome keeps of an answer. */
  readonly detailBytesMax: number;
  readonly redirectsMax: number;
  readonly connectTimeoutMs: number;
  /**
   * A request over TLS that would be sent later than this after it was written is not sent: another
   * node may lead by then.
   */
  readonly sendDelayMsMax: number;
  /**
   * Idle connections are closed after this long, unless the service announces a shorter time. 0:
   * none is used again.
   */
  readonly keepAliveMs: number;
  /**
   * The first connections on which a path answers are watched so long for a second response, and
   * not used again. 0: none.
   */
  readonly watchMs: number;
  /** Error pages and pages behind redirects are read like any answer, as dtm does. */
  readonly trustAnyPage: boolean;
  /** Consecutive failures to connect that open a target's circuit. */
  readonly circuitFailuresMax: number;
  readonly circuitDelayMsMin: number;
  readonly circuitDelayMsMax: number;
  /**
   * The addresses of a name are looked up again after this time, and one that was left out is tried
   * again.
   */
  readonly addressRefreshMs: number;
  readonly userAgent: string;
  /** Asked only when calls are made, because a node that waits to join has no cluster yet. */
  readonly clusterId?: () => string;
  /**
   * A gRPC channel that was not used for this long is closed, at the latest after twice as long.
   */
  readonly grpcIdleMs: number;
  /** PEM texts; undefined: plaintext, as dtm calls. Without CAs: those of Node. */
  readonly grpcTls:
    | {
        readonly authorities: Uint8Array | undefined;
        readonly certificates: Uint8Array | undefined;
        readonly privateKey: Uint8Array | undefined;
      }
    | undefined;
  /** dtm's `IS_DOCKER`: loopback names in URLs mean the host of the container. */
  readonly dockerHost: boolean;
}

export const DEFAULT_PARTICIPANTS_CONFIG: ParticipantsConfig = {
  connectionsPerTargetMax: 128,
  queuePerTargetMax: 4096,
  queueTotalMax: 65_536,
  targetsMax: 1024,
  inflightTotalMax: 4096,
  parsedUrlsMax: 8192,
  answerBytesMax: 1024 * 1024,
  answersBytesMax: 64 * 1024 * 1024,
  detailBytesMax: 4 * 1024,
  redirectsMax: 10,
  connectTimeoutMs: 3000,
  sendDelayMsMax: 150,
  keepAliveMs: 4000,
  watchMs: 2000,
  trustAnyPage: false,
  circuitFailuresMax: 5,
  circuitDelayMsMin: 250,
  circuitDelayMsMax: 10_000,
  addressRefreshMs: 5000,
  userAgent: 'assent',
  grpcIdleMs: 300_000,
  grpcTls: undefined,
  dockerHost: false,
};
