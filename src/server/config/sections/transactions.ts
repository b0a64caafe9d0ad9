// The settings of transaction processing: defaults, calls to services, and alerts.
//
// `live` marks a setting that can be changed at runtime. Terms: docs/reference/glossary.md.

import {
  bytes,
  count,
  DAY_MS,
  flag,
  HOUR_MS,
  KIB,
  live,
  MIB,
  ms,
  secret,
  text,
  YEAR_MS,
} from '../values.ts';

export const TRANSACTION_SECTIONS = {
  transactions: {
    timeoutToFailMs: live(
      ms(
        35_000,
        10_000,
        YEAR_MS,
        'Age at which an unfinished transaction is rolled back. Sagas have no such limit unless they ask for it.',
      ),
    ),
    retryIntervalMs: live(
      ms(
        10_000,
        10_000,
        YEAR_MS,
        'Initial retry interval. With exponential backoff, it doubles each time the result is unknown.',
      ),
    ),
    retryIntervalMsMax: live(ms(HOUR_MS, 10_000, YEAR_MS, 'Upper limit of the backoff.')),
    requestTimeoutMs: live(ms(3_000, 100, HOUR_MS, 'Timeout of one call to a service.')),
    rowsMax: count(
      2_000,
      10,
      10_000,
      'Rows of one transaction: two for a step of a saga and for a registered branch of TCC or XA; one for a step of a message, each subscriber of a topic that it names, and a recorded step of a workflow.',
    ),
    commitEachResult: flag(
      false,
      'Records each result on a majority before the next step starts. A saga then compensates no step whose turn had not come. It is slower, and services still need barriers: calls are repeated, and a step whose turn had come is compensated even if it never ran.',
    ),
  },
  scheduler: {
    runningMax: live(count(30_000, 1, 1_000_000, 'Maximum transactions processed concurrently.')),
    callsPerTransactionMax: count(
      256,
      1,
      10_000,
      'Maximum concurrent calls of one transaction. At most half of them go to the same service.',
    ),
    dueEntriesMax: count(
      50_000,
      100,
      10_000_000,
      'For how many transactions the time of the next call is kept in memory.',
    ),
    dueHorizonMs: ms(
      60_000,
      1_000,
      HOUR_MS,
      'How far into the future these times may lie. Later ones are read from disk when it is time.',
    ),
    rampUpMs: live(
      ms(
        5_000,
        0,
        HOUR_MS,
        'Ramp-up time of a new leader, so that it does not call all services at once.',
      ),
    ),
  },
  participants: {
    callsMax: count(
      16_384,
      16,
      1_000_000,
      'Maximum concurrent calls to all services, for HTTP and gRPC each. One service gets half of it, and a little more for its lighter routes. A low limit of open files lowers it.',
    ),
    connectionsPerTargetMax: count(
      10_000,
      1,
      1_000_000,
      'Maximum concurrent calls to one service.',
    ),
    answerBytesMax: bytes(
      1 * MIB,
      1 * KIB,
      64 * MIB,
      'Maximum response size of a service. If it is exceeded, the result counts as unknown, unless the status is 409 or 425.',
    ),
    keepAliveMs: ms(
      4_000,
      0,
      600_000,
      'Keep-alive timeout of an idle HTTP connection to a service. 0 disables connection reuse. With the default value, more than 400 HTTPS connections to one address are kept for 10 ms per connection, and for at most 50 s.',
    ),
    circuitFailuresMax: count(
      5,
      1,
      1_000_000,
      'The circuit breaker opens after this many consecutive connection failures, and the service is not called for a while.',
    ),
    circuitDelayMsMin: ms(
      250,
      10,
      HOUR_MS,
      'How long the circuit stays open at first. The time doubles with each further failure.',
    ),
    circuitDelayMsMax: ms(10_000, 10, HOUR_MS, 'The longest time that the circuit stays open.'),
    addressRefreshMs: ms(
      5_000,
      10,
      HOUR_MS,
      "How often a service's addresses are resolved while it is called. A failing address is ejected for this time at first, and later for up to eight times as long.",
    ),
    nameServers: text(
      '',
      "DNS servers for resolving services, such as `10.0.0.2:53, [fd00::2]:8600`. The hosts file and search domains are then ignored. If empty, the machine's are used.",
    ),
    grpcIdleMs: ms(300_000, 1_000, DAY_MS, 'Idle timeout of a gRPC connection to a service.'),
    grpcTls: flag(
      false,
      'Calls gRPC services over TLS. Otherwise they are called in plaintext, as by dtm.',
    ),
    grpcTlsAuthoritiesFile: text(
      '',
      "PEM file with the CAs of the services' certificates. If empty, those of Node.js are used.",
    ),
    grpcTlsCertificatesFile: text(
      '',
      'PEM file with the certificate of this node, for services that ask for one.',
    ),
    grpcTlsPrivateKeyFile: text('', 'PEM file with the private key of this certificate.'),
    credentialsFile: text(
      '',
      'YAML file that gives targets their credentials: headers, OAuth 2 client credentials or client certificates. It is reloaded when it changes.',
    ),
    signingKeysFile: text(
      '',
      'JWKS file of private keys, the first of which signs every call to a service. It is reloaded when it changes. If empty, calls are not signed.',
    ),
  },
  targets: {
    adaptiveConcurrency: live(
      flag(
        true,
        'Limits the concurrent calls to a route that signals overload, with 429, 503, timeouts or refused connections, and raises the limit as calls succeed.',
      ),
    ),
    unfinishedMax: live(
      count(
        200_000,
        1,
        1_000_000,
        'How many unfinished transactions may wait for one target. New ones for it are then refused with `OVERLOADED`.',
      ),
    ),
    unfinishedBytesMax: live(
      bytes(2 * 1024 ** 3, 1024, 1024 ** 4, 'The same for the bytes of their payloads.'),
    ),
    releasePerSecond: live(
      count(
        500,
        1,
        1_000_000,
        'Rate, in calls per second, at which held calls are released when their target is resumed or reachable again, and at which queued retries go to a route where no call succeeds.',
      ),
    ),
  },
  alerts: {
    webHook: secret(
      text(
        '',
        'URL to which alerts about calls that keep failing are sent. If empty, they are only listed and logged.',
      ),
    ),
    signingSecret: secret(
      text(
        '',
        'Signs the messages to alerts.webHook. It is whsec_ and 24 to 64 random bytes in base64. During a rotation, give two with a comma between them.',
      ),
    ),
    retryLimit: count(3, 0, 1_000, 'Consecutive errors of a call that open an alert.'),
    timeoutMs: ms(3_000, 100, HOUR_MS, 'Timeout of one attempt to deliver an alert.'),
    attemptsMax: count(8, 1, 100, 'Maximum attempts to deliver one notification.'),
    retryDelayMs: ms(
      1_000,
      10,
      HOUR_MS,
      'Initial retry interval of a notification. With exponential backoff, it doubles up to a minute.',
    ),
    updateIntervalMs: live(
      ms(300_000, 100, DAY_MS, 'Minimum interval between notifications for an open alert.'),
    ),
    quietMs: live(
      ms(60_000, 100, DAY_MS, 'An alert ends when no call has kept failing for this long.'),
    ),
    inflightMax: count(2, 1, 100, 'Maximum concurrent deliveries.'),
  },
} as const;
