// Every setting of a node: name, default, bounds, meaning. The one table from which parsing, the
// types, `--print-config` and docs/configuration.md come.
//
// Owns: our own keys. dtm's keys are in dtm-keys.ts, rules between keys in checks.ts.
// Invariant: a setting's name ends in its unit (…Ms, …Bytes) wherever it has one.

import {
  bytes,
  choice,
  count,
  flag,
  ms,
  peerList,
  port,
  type Setting,
  text,
  type ValueOf,
} from './values.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const YEAR_MS = 365 * DAY_MS;

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;

export const SCHEMA = {
  node: {
    id: count(
      1,
      1,
      1_000_000,
      'Number of this node. Each node of a cluster has its own, and it is never given to another node later. A node that came by `cluster.join` or `cluster.expect` has got its number from the cluster, and ignores this.',
    ),
    dataDir: text(
      'data',
      'Directory for the data of this node. Prepare it once with `--format`, or leave it empty and set `cluster.join` or `cluster.expect`.',
    ),
  },
  cluster: {
    peers: peerList(
      'For `--format`, the nodes with which the cluster begins, this one included: a list of `{id, host, port}`, or `1=host:port,2=host:port`. If it is empty, this node is a cluster of its own. From then on the cluster keeps the addresses itself. A cluster of 0.3 or 0.4 needs this list until its upgrade is finalized.',
    ),
    join: flag(
      false,
      'With an empty data directory, wait until a cluster admits this node as a new member. It has no effect on a node with data.',
    ),
    expect: count(
      0,
      0,
      9,
      'With an empty data directory, found a cluster when `cluster.seeds` stands for exactly so many nodes, and all of them answer and are empty. Until then the node waits as with `cluster.join`. 0: never.',
    ),
    seeds: text(
      '',
      'The peer ports of the nodes of `cluster.expect`, this one included: `host:port,host:port`. A name with several addresses in DNS stands for all of them. These IP addresses are then recorded, unless the nodes have a `listen.advertisedAddress`.',
    ),
    peerOverrides: peerList(
      'Where this node reaches some members, instead of the addresses that the cluster keeps. It has the form of `cluster.peers`. Use it behind NAT, or when a majority has moved at once.',
    ),
  },
  listen: {
    host: text('0.0.0.0', 'Address on which the HTTP and gRPC APIs listen.'),
    httpPort: port(36_789, "Port for HTTP: dtm's API, health checks and metrics."),
    grpcPort: port(36_790, "Port for gRPC: dtm's API and health checks."),
    peerHost: text(
      '127.0.0.1',
      'Address on which this node listens for the other nodes. See security.insecurePeers.',
    ),
    peerPort: port(36_791, 'Port on which this node listens for the other nodes.'),
    advertisedAddress: text(
      '',
      'The `host:port` at which the other nodes reach this one. They try it besides the address that the cluster keeps, and a new cluster records it. Set it to a lasting name where IP addresses change.',
    ),
  },
  raft: {
    electionTimeoutMs: ms(
      1_000,
      50,
      60_000,
      'How long nodes hear nothing from the leader before they elect a new one. The real time is drawn between this value and 1.25 times it.',
    ),
    heartbeatIntervalMs: ms(
      100,
      5,
      15_000,
      'How often the leader tells the other nodes that it is alive.',
    ),
    appendBytesMax: bytes(
      1 * MIB,
      16 * KIB,
      64 * MIB,
      'How much of the log is sent to another node in one message. A single entry may be larger.',
    ),
    inflightBytesMax: bytes(
      16 * MIB,
      64 * KIB,
      1 * GIB,
      'How much is sent to another node before it has confirmed anything.',
    ),
    uncommittedBytesMax: bytes(
      64 * MIB,
      1 * MIB,
      4 * GIB,
      'How much may wait on the leader for a majority. Beyond it new transactions are refused as overload.',
    ),
    windowBytesMax: bytes(
      8 * MIB,
      1 * MIB,
      4 * GIB,
      'How much of the newest log is kept in memory, for nodes that are a little behind.',
    ),
    spareDelayMsMax: ms(
      20,
      0,
      100,
      'Followers that a commit does not need get their entries up to this much later, several at a time, which saves processor time and flushes. A commit can take this much longer when the fastest follower or the disk of the leader falters. 0: all get every entry at once.',
    ),
    pendingReadsMax: count(
      10_000,
      16,
      1_000_000,
      'How many reads may wait for a majority to confirm them.',
    ),
    trailingEntries: count(
      50_000,
      0,
      100_000_000,
      'How many old log entries are kept, for nodes that are behind. A node that is further behind gets a copy of the whole state.',
    ),
    trailingBytesMax: bytes(
      1 * GIB,
      1 * MIB,
      1_024 * GIB,
      'How many bytes of the log are kept at most for nodes that are behind, rounded up to whole files.',
    ),
  },
  log: {
    segmentBytes: bytes(
      64 * MIB,
      1 * MIB,
      1 * GIB,
      'Size of one file of the log. The files are filled with zeros beforehand.',
    ),
    freeSpaceFloorBytes: bytes(
      512 * MIB,
      0,
      1_024 * GIB,
      'With less free disk space than this, new transactions are refused. Running ones go on.',
    ),
    ballastBytes: bytes(
      64 * MIB,
      0,
      64 * GIB,
      'Size of a file that only reserves space. It is deleted when the disk is full, so that the node can start and tidy up.',
    ),
    markIdleMs: ms(
      50,
      1,
      60_000,
      'After this time without a write, the end of the log is marked as complete.',
    ),
    injectedFlushDelayMs: ms(
      0,
      0,
      1_000,
      'Makes every write to disk slower by this time. Only for measurements.',
    ),
  },
  store: {
    overlayBytesMax: bytes(
      64 * MIB,
      1 * MIB,
      16 * GIB,
      'How many changes are held in memory before they must be written to the state on disk. The log has them already.',
    ),
    flushIntervalMs: ms(
      1_000,
      10,
      600_000,
      'How often changes are written to the state on disk, at least.',
    ),
    scrubBytesPerSecond: bytes(
      1 * MIB,
      0,
      1 * GIB,
      'How fast the stored data is checked for damage in the background. 0 turns the check off, and on the leader also the comparison of stored data between the nodes.',
    ),
  },
  transactions: {
    timeoutToFailMs: ms(
      35_000,
      10_000,
      YEAR_MS,
      'Age at which an unfinished transaction is rolled back. Sagas have no such limit unless they ask for it.',
    ),
    retryIntervalMs: ms(
      10_000,
      10_000,
      YEAR_MS,
      'Pause before a service is called again. It doubles each time the result is unknown.',
    ),
    retryIntervalMsMax: ms(HOUR_MS, 10_000, YEAR_MS, 'Longest pause between two calls.'),
    requestTimeoutMs: ms(3_000, 100, HOUR_MS, 'How long one call of a service may take.'),
    rowsMax: count(
      2_000,
      10,
      10_000,
      'Rows of one transaction: two for a step of a saga and for a registered branch of TCC or XA; one for a step of a message, each subscriber of a topic that it names, and a recorded step of a workflow.',
    ),
    commitEachResult: flag(
      false,
      'Records each result on a majority before the next step starts. This is slower, and meant for services without barriers.',
    ),
  },
  scheduler: {
    runningMax: count(
      10_000,
      1,
      1_000_000,
      'How many transactions are worked on at the same time.',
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
    rampUpMs: ms(
      5_000,
      0,
      HOUR_MS,
      'How long a new leader takes to reach full speed, so that it does not call all services at once.',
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
      'Longest answer of a service. If it is longer, the result counts as unknown.',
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
  alerts: {
    webHook: text(
      '',
      'URL to which alerts about calls that keep failing are sent. If it is empty, there are no alerts.',
    ),
    retryLimit: count(
      3,
      0,
      1_000,
      'How many errors in a row a call must have before there is an alert.',
    ),
    timeoutMs: ms(3_000, 100, HOUR_MS, 'How long one attempt to deliver an alert may take.'),
    attemptsMax: count(
      3,
      1,
      100,
      'How often the delivery of an alert is tried. After that, the next error of the same call leads to a new alert.',
    ),
    retryDelayMs: ms(
      1_000,
      10,
      HOUR_MS,
      'Pause after the first failed attempt. It doubles each time.',
    ),
    queueMax: count(
      1_000,
      1,
      1_000_000,
      'How many alerts may wait. Beyond it an alert is dropped, and the next error of the same call leads to a new one.',
    ),
    inflightMax: count(2, 1, 100, 'How many alerts are delivered at the same time.'),
  },
  api: {
    bodyBytesMax: bytes(8 * MIB, 1 * KIB, 256 * MIB, 'Longest body of a request.'),
    transactionBytesMax: bytes(
      4 * MIB,
      1 * KIB,
      256 * MIB,
      'Longest transaction: all of its payloads, URLs and texts together.',
    ),
    headerBytesMax: bytes(
      16 * KIB,
      4 * KIB,
      1 * MIB,
      'Longest headers of a request, all together.',
    ),
    customDataBytesMax: bytes(
      64 * KIB,
      1 * KIB,
      4 * MIB,
      'Longest `custom_data` of a transaction. For a workflow only transactionBytesMax counts, because its input is in there.',
    ),
    jsonDepthMax: count(
      64,
      4,
      1_000,
      'How deep JSON may be nested: in a body, in `custom_data`, and in a payload that is sent by JSON-RPC. JSON of up to 1 KiB is not checked.',
    ),
    jsonValuesMax: count(
      20_000,
      100,
      10_000_000,
      'How many values such JSON may have, and how many fields a gRPC message.',
    ),
    listLimitMax: count(1_000, 1, 10_000, 'How many transactions one page of `all` may have.'),
    answerBytesMax: bytes(
      16 * MIB,
      64 * KIB,
      256 * MIB,
      'Longest answer of `query`, `all`, `queryKV` and `scanKV`. What does not fit is left out, and the answer says so. It is never more than three quarters of inflightBytesMax.',
    ),
    inflightRequestsMax: count(
      2_000,
      1,
      1_000_000,
      'How many requests are served at the same time. Beyond it new ones are refused. An abort or forceStop is refused only at 110 %.',
    ),
    inflightBytesMax: bytes(
      256 * MIB,
      1 * MIB,
      64 * GIB,
      'How long the bodies and the long answers of all these requests may be together. Those over 64 KiB leave a quarter of it to shorter ones.',
    ),
    connectionsMax: count(
      10_000,
      1,
      1_000_000,
      'How many connections each port may have. Beyond it a new one takes the place of the one that has been idle the longest.',
    ),
    operationTimeoutMs: ms(
      5_000,
      100,
      600_000,
      'How long a request waits for a leader and for a majority. After that the answer is a refusal, or "outcome unknown". A new transaction is refused when the leader has not got to it after 80 % of this time.',
    ),
    receiveTimeoutMs: ms(30_000, 100, HOUR_MS, 'How long a request may take to arrive.'),
    headersTimeoutMs: ms(10_000, 100, HOUR_MS, 'How long its headers may take to arrive.'),
    sendTimeoutMs: ms(
      60_000,
      100,
      HOUR_MS,
      'How long a client may take to read an answer. After that it is disconnected.',
    ),
    keepAliveTimeoutMs: ms(
      72_000,
      1_000,
      HOUR_MS,
      "After this time without a request, a connection is closed. Choose more than your load balancer's own limit.",
    ),
    grpcConnectionAgeMs: ms(
      300_000,
      0,
      DAY_MS,
      'Age at which a gRPC client is asked to connect again, so that clients spread over the nodes. 0 means never.',
    ),
    grpcTlsCertificatesFile: text(
      '',
      'PEM file with the certificate of the gRPC API. If it is empty, the API uses plain text, as dtm does.',
    ),
    grpcTlsPrivateKeyFile: text('', 'PEM file with the private key of this certificate.'),
    grpcTlsClientAuthoritiesFile: text(
      '',
      'PEM file with authorities. Every gRPC client must then have a certificate from one of them. If it is empty, clients need no certificate.',
    ),
    grpcReflection: flag(true, 'Offers gRPC server reflection, as dtm does.'),
    timeZoneOffset: text(
      '',
      'Time zone of the times in answers, as hours from UTC such as +8 or -3.5. If it is empty, that of the machine is used.',
    ),
  },
  retention: {
    finishedMs: ms(
      DAY_MS,
      DAY_MS,
      10 * YEAR_MS,
      'How long a finished transaction can still be queried. After that it is deleted.',
    ),
    preparedExpiryMs: ms(
      7 * DAY_MS,
      HOUR_MS,
      10 * YEAR_MS,
      'Age at which a saga that was prepared but never submitted fails.',
    ),
    purgeIntervalMs: ms(
      10_000,
      100,
      DAY_MS,
      'How often finished transactions are looked for and deleted.',
    ),
    purgeBatchMax: count(500, 1, 10_000, 'How many are deleted at a time.'),
  },
  compat: {
    strictResubmit: flag(
      false,
      'Answers a repeated submit of a finished transaction with 409, as dtm does. Otherwise the answer is 200 if it has succeeded.',
    ),
  },
  security: {
    insecurePeers: flag(
      false,
      'Allows listen.peerHost to be an address that other machines can reach, although nodes talk in plain text.',
    ),
  },
  logging: {
    level: choice(LOG_LEVELS, 'info', 'The least severe records that are written to the log.'),
    outputs: text(
      'stderr',
      'Where the log is written: stderr, stdout, or files, separated by commas.',
    ),
  },
  shutdown: {
    drainDelayMs: ms(
      0,
      0,
      600_000,
      'How long a stopping node still serves requests while /readyz already says 503, so that load balancers can notice.',
    ),
    handOverTimeoutMs: ms(
      2_000,
      0,
      600_000,
      'How long a stopping leader may take to hand over to another node.',
    ),
    drainTimeoutMs: ms(
      10_000,
      0,
      600_000,
      'How long a stopping node waits for requests and calls that are under way.',
    ),
  },
} as const satisfies Readonly<Record<string, Readonly<Record<string, Setting>>>>;

/** The validated settings: deeply readonly, nothing optional. */
export type Config = {
  readonly [S in keyof typeof SCHEMA]: {
    readonly [K in keyof (typeof SCHEMA)[S]]: ValueOf<(typeof SCHEMA)[S][K]>;
  };
};

/** All settings by their path, in the order of the table. */
export const SETTINGS: ReadonlyMap<string, Setting> = new Map(
  Object.entries(SCHEMA).flatMap(([section, settings]) =>
    (Object.entries(settings) as [string, Setting][]).map(([key, setting]): [string, Setting] => [
      `${section}.${key}`,
      setting,
    ]),
  ),
);
