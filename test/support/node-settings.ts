// The settings of real nodes in tests, whether a node is a process or runs in the test's own.
// When a default of the product changes, this file makes up for it in all suites.

export type Settings = Readonly<Record<string, string>>;

/**
 * A busy machine must neither elect another leader nor repeat a call. A test of either sets its own.
 * Only suites with `LONG_TIMEOUTS` (.ci/projects.ts) get these: chaos tests, drills and benchmarks judge the defaults.
 */
export const CHOSEN_TIMEOUTS: Settings =
  process.env['ASSENT_TEST_TIMEOUTS'] === 'long'
    ? { 'raft.electionTimeoutMs': '3000', 'transactions.requestTimeoutMs': '15000' }
    : {};

/** Adds what every node has, unless its own settings or the text of its configuration file say otherwise. */
export function withDefaults(own: Settings, file = ''): Settings {
  return { ...notSetIn(file, { 'listen.host': '127.0.0.1' }), ...own };
}

/** Without the settings that the text of a configuration file has, by Assent's name or by dtm's. */
export function notSetIn(file: string, settings: Settings): Record<string, string> {
  const isSet = (path: string) => new RegExp(path.replace(/^\w+\.|Ms$/g, ''), 'i').test(file);
  return Object.fromEntries(Object.entries(settings).filter(([path]) => !isSet(path)));
}

/** Saves the time and the disk space that a node spends on files which it makes in advance. */
export const SMALL_LOG: Settings = {
  'log.segmentBytes': '8MiB',
  'log.ballastBytes': '0',
  'log.freeSpaceFloorBytes': '0',
};

export function listeningOn([http, grpc, peer]: readonly number[]): Settings {
  return {
    'listen.httpPort': String(http),
    'listen.grpcPort': String(grpc),
    'listen.peerPort': String(peer),
  };
}
