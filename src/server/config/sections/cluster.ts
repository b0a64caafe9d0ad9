// The settings of a node as a member of its cluster: who it is, consensus, and storage.

import { bytes, count, flag, GIB, KIB, MIB, ms, peerList, port, secret, text } from '../values.ts';

export const CLUSTER_SECTIONS = {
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
    secret: secret(
      text(
        '',
        'A secret of at least 32 random characters that nodes prove to each other. Without it or peerTls, a node that waits can be admitted only from its own machine and from `cluster.seeds`. While it is replaced, name both, separated by a comma.',
      ),
    ),
    requireSecret: flag(
      true,
      'Whether a node that has `cluster.secret` refuses nodes without it. Turn it off only while you give a running cluster its first secret.',
    ),
    peerOverrides: peerList(
      'Where this node reaches some members, instead of the addresses that the cluster keeps. It has the form of `cluster.peers`. Use it behind NAT, or when a majority has moved at once.',
    ),
  },
  listen: {
    host: text('0.0.0.0', 'Address on which the HTTP and gRPC APIs listen.'),
    httpPort: port(36_789, "Port for HTTP: dtm's API, health checks and metrics."),
    grpcPort: port(36_790, "Port for gRPC: dtm's API and health checks."),
    monitoringPort: port(
      0,
      'A further port on listen.host, only for health checks and metrics. It has no TLS, and answers everybody without credentials. With 0 there is none.',
    ),
    peerHost: text(
      '127.0.0.1',
      'Address on which this node listens for the other nodes. Any other than loopback needs peerTls, or security.insecurePeers.',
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
} as const;
