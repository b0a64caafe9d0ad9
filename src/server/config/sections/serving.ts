// The settings of what clients and operators see of a node: its APIs, retention, its log and its stop.

import {
  bytes,
  choice,
  count,
  DAY_MS,
  flag,
  GIB,
  HOUR_MS,
  KIB,
  live,
  MIB,
  ms,
  text,
  YEAR_MS,
} from '../values.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;

export const SERVING_SECTIONS = {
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
      'How many connections each port may have. Beyond it a new one takes the place of an idle one, or of one from the address that has the most.',
    ),
    operationTimeoutMs: ms(
      5_000,
      100,
      600_000,
      'How long a request waits for a leader and for a majority. After that the answer is a refusal, or "outcome unknown". A new transaction is refused when the leader has not got to it after 80 % of this time.',
    ),
    receiveTimeoutMs: ms(30_000, 100, HOUR_MS, 'How long a request may take to arrive.'),
    headersTimeoutMs: ms(
      10_000,
      100,
      HOUR_MS,
      'How long its headers may take to arrive, and how long a TLS handshake may take.',
    ),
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
    grpcReflection: flag(true, 'Offers gRPC server reflection, as dtm does.'),
    console: flag(true, 'Serves the web console under / on the HTTP port.'),
    timeZoneOffset: text(
      '',
      'Time zone of the times in answers, as hours from UTC such as +8 or -3.5. If it is empty, that of the machine is used.',
    ),
  },
  retention: {
    finishedMs: live(
      ms(
        DAY_MS,
        DAY_MS,
        10 * YEAR_MS,
        'How long a finished transaction can still be queried. After that it is deleted.',
      ),
    ),
    preparedExpiryMs: live(
      ms(
        7 * DAY_MS,
        HOUR_MS,
        10 * YEAR_MS,
        'Age at which a saga that was prepared but never submitted fails. A workflow without a callback URL fails after this long without a sign of its client.',
      ),
    ),
    purgeIntervalMs: ms(
      10_000,
      100,
      DAY_MS,
      'How often finished transactions are looked for and deleted.',
    ),
    purgeBatchMax: live(count(500, 1, 10_000, 'How many are deleted at a time.')),
  },
  compat: {
    trustAnyPage: flag(
      false,
      'Lets error pages and pages behind redirects decide a call, as dtm does. Then the login page of a gateway counts as a success.',
    ),
    strictResubmit: live(
      flag(
        false,
        'Answers a repeated submit of a finished transaction with 409, as dtm does. Otherwise the answer is 200 if it has succeeded.',
      ),
    ),
  },
  logging: {
    level: live(
      choice(LOG_LEVELS, 'info', 'The least severe records that are written to the log.'),
    ),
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
} as const;
