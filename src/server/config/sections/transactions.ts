// The settings of the work on transactions: their defaults, the calls of services, and alerts.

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
        'Pause before a service is called again. It doubles each time the result is unknown.',
      ),
    ),
    retryIntervalMsMax: live(ms(HOUR_MS, 10_000, YEAR_MS, 'Longest pause between two calls.')),
    requestTimeoutMs: live(ms(3_000, 100, HOUR_MS, 'How long one call of a service may take.')),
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
    runningMax: live(
      count(10_000, 1, 1_000_000, 'How many transactions are worked on at the same time.'),
    ),
    callsPerTransactionMax: count(
      256,
      1,
      10_000,
      'How many calls one transaction may make at the same time. At most half of them go to the same service.',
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
        'How long a new leader takes to reach full speed, so that it does not call all services at once.',
      ),
    ),
  },
  participants: {
    connectionsPerTargetMax: count(
      128,
      1,
      10_000,
      'How many calls one service gets at the same time. Over gRPC it is never more than 100.',
    ),
    queuePerTargetMax: count(4_096, 1, 1_000_000, 'How many calls may wait for one service.'),
    queueTotalMax: count(
      65_536,
      1,
      10_000_000,
      'How many calls may wait for all services together. HTTP and gRPC are counted separately.',
    ),
    answerBytesMax: bytes(
      1 * MIB,
      1 * KIB,
      64 * MIB,
      'Longest answer of a service. If it is longer, the result counts as unknown, unless the status is 409 or 425.',
    ),
    keepAliveMs: ms(
      4_000,
      0,
      600_000,
      'How long an idle HTTP connection to a service is kept for the next call. With 0, every call has a connection of its own.',
    ),
    circuitFailuresMax: count(
      5,
      1,
      1_000_000,
      'After this many failed connections in a row, a service is not called for a while. This is called an open circuit.',
    ),
    circuitDelayMsMin: ms(
      250,
      10,
      HOUR_MS,
      'How long it is not called at first. The time doubles with each further failure.',
    ),
    circuitDelayMsMax: ms(10_000, 10, HOUR_MS, 'The longest time for which it is not called.'),
    addressRefreshMs: ms(
      5_000,
      10,
      HOUR_MS,
      'How often the addresses of a service are looked up while it is called. An address that does not work is left out for this time at first, and later for up to eight times as long.',
    ),
    nameServers: text(
      '',
      'The name servers that are asked for services, such as `10.0.0.2:53, [fd00::2]:8600`. The hosts file and search domains do not count then. Empty: those of the machine.',
    ),
    grpcIdleMs: ms(
      300_000,
      1_000,
      DAY_MS,
      'After this time without a call, a gRPC connection to a service is closed.',
    ),
    grpcTls: flag(
      false,
      'Calls gRPC services over TLS. Otherwise they are called in plain text, as by dtm.',
    ),
    grpcTlsAuthoritiesFile: text(
      '',
      "PEM file with the authorities that sign the services' certificates. If it is empty, those of Node are used.",
    ),
    grpcTlsCertificatesFile: text(
      '',
      'PEM file with the certificate of this node, for services that ask for one.',
    ),
    grpcTlsPrivateKeyFile: text('', 'PEM file with the private key of this certificate.'),
  },
  targets: {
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
        'How many of the calls that were held back start in a second, when their target is resumed or can be reached again.',
      ),
    ),
  },
  alerts: {
    webHook: secret(
      text(
        '',
        'URL to which alerts about calls that keep failing are sent. If it is empty, they are only listed and logged.',
      ),
    ),
    signingSecret: secret(
      text(
        '',
        'Signs the messages to alerts.webHook. It is whsec_ and 24 to 64 random bytes in base64. During a rotation, give two with a comma between them.',
      ),
    ),
    retryLimit: count(
      3,
      0,
      1_000,
      'How many errors in a row a call must have before there is an alert.',
    ),
    timeoutMs: ms(3_000, 100, HOUR_MS, 'How long one attempt to deliver an alert may take.'),
    attemptsMax: count(8, 1, 100, 'How often the delivery of one message about an alert is tried.'),
    retryDelayMs: ms(
      1_000,
      10,
      HOUR_MS,
      'Pause after the first failed attempt. It doubles each time, up to a minute.',
    ),
    updateIntervalMs: live(
      ms(
        300_000,
        100,
        DAY_MS,
        'The least time between two messages about an alert that stays open.',
      ),
    ),
    quietMs: live(
      ms(60_000, 100, DAY_MS, 'An alert ends when no call has kept failing for this long.'),
    ),
    inflightMax: count(2, 1, 100, 'How many alerts are delivered at the same time.'),
  },
} as const;
