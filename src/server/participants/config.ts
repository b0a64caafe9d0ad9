// The settings for calls to participant services. Every queue, body and cache has a limit. Terms:
// docs/reference/glossary.md.

export interface ParticipantsConfig {
  /** Calls waiting for a free connection to any target, HTTP and gRPC each. */
  readonly queueTotalMax: number;
  /** The most targets, HTTP and gRPC each. Beyond it, an idle or unresponsive one is evicted. */
  readonly targetsMax: number;
  /** Requests in flight to all targets, HTTP and gRPC each. A target may always have a few. */
  readonly inflightTotalMax: number;
  /** Distinct branch URLs whose parsed form is remembered. */
  readonly parsedUrlsMax: number;
  /** The size limit of one response. A longer one gives the call an unknown outcome. */
  readonly responseBytesMax: number;
  /** The total memory for the HTTP responses that are being received. */
  readonly responseMemoryBytesMax: number;
  /** The bytes of a response that an outcome keeps as its detail. */
  readonly detailBytesMax: number;
  readonly redirectsMax: number;
  readonly connectTimeoutMs: number;
  /** A request that a TLS thread delays for longer is not sent: another node may lead by then. */
  readonly sendDelayMsMax: number;
  /** The idle timeout, unless the service announces a shorter one. 0: no connection reuse. */
  readonly keepAliveMs: number;
  /**
   * A pool of TLS connections keeps them for about as long as their handshakes would take, if that
   * is longer than `keepAliveMs` and that has its default. Otherwise a short pause would cost thousands of handshakes.
   */
  readonly keepAliveMsPerTlsConnection: number;
  /**
   * How long the first connections for a path are left idle, to detect a service that responds
   * twice to one request (http/reuse-policy.ts). 0: never.
   */
  readonly watchMs: number;
  /** As in dtm, a gateway's error page or a page behind a redirect can decide a call's outcome. */
  readonly trustAnyPage: boolean;
  /** After this time, a name is resolved again and an ejected address is retried. */
  readonly addressRefreshMs: number;
  readonly userAgent: string;
  /** A function, because a node that waits to join has no cluster id yet. */
  readonly clusterId?: () => string;
  /** An idle gRPC channel is closed after one to two times this long. */
  readonly grpcIdleMs: number;
  /** PEM texts. Undefined: plaintext, as in dtm. Without CAs, Node's defaults apply. */
  readonly grpcTls:
    | {
        readonly trustedCas: Uint8Array | undefined;
        readonly certificates: Uint8Array | undefined;
        readonly privateKey: Uint8Array | undefined;
      }
    | undefined;
  /** dtm's `IS_DOCKER`: loopback names in URLs mean the host of the container. */
  readonly dockerHost: boolean;
}

export const DEFAULT_PARTICIPANTS_CONFIG: ParticipantsConfig = {
  queueTotalMax: 65_536,
  targetsMax: 1024,
  inflightTotalMax: 16_384,
  parsedUrlsMax: 8192,
  responseBytesMax: 1024 * 1024,
  responseMemoryBytesMax: 64 * 1024 * 1024,
  detailBytesMax: 4 * 1024,
  redirectsMax: 10,
  connectTimeoutMs: 3000,
  sendDelayMsMax: 150,
  keepAliveMs: 4000,
  keepAliveMsPerTlsConnection: 10,
  watchMs: 2000,
  trustAnyPage: false,
  addressRefreshMs: 5000,
  userAgent: 'assent',
  grpcIdleMs: 300_000,
  grpcTls: undefined,
  dockerHost: false,
};
