// The command line of a node.

import { readFileSync } from 'node:fs';
import type { Member } from '../../raft/index.ts';
import type { FormatIdentity } from '../cluster/format.ts';
import { ConfigError, RESET_FLAG } from '../config/index.ts';

const DATA_ACTIONS = ['info', 'verify', 'restore', 'recover', 'reset', 'migrate'] as const;
const ACCEPT_DATA_LOSS = '--accept-data-loss';
const ACCEPT_DAMAGE = '--accept-damage';

export interface DataCommand {
  readonly action: (typeof DATA_ACTIONS)[number];
  /** The path of a backup or a data directory. */
  readonly path: string;
  /** `migrate` only: the directories of more nodes of the same cluster. */
  readonly morePaths?: readonly string[];
  /** The file with the secret keys of an encrypted backup. */
  readonly identityFile?: string;
  /** `--accept-data-loss` was given. */
  readonly acceptsDataLoss: boolean;
  readonly acceptsDamage: boolean;
}

export type CommandLine =
  | ({ readonly kind: 'data'; readonly command: DataCommand } & ConfigArguments)
  | { readonly kind: 'help' | 'version' }
  | ({ readonly kind: 'run' | 'printConfig' } & ConfigArguments)
  | ({
      readonly kind: 'dev';
      readonly onlyPrints: boolean;
      readonly skipsTime?: true;
    } & ConfigArguments)
  | ({ readonly kind: 'format'; readonly identity: FormatIdentity } & ConfigArguments);

interface ConfigArguments {
  readonly file: string | undefined;
  /** Settings by path. */
  readonly flags: ReadonlyMap<string, string>;
}

export const USAGE = `usage: assent-node [--dev] [--config FILE] [--SECTION.KEY VALUE …]

Runs one node of a cluster.

      --dev              run a single node for development, on loopback and without configuration.
                         Its data is deleted at the end, unless --node.dataDir names a folder
      --time-skipping    with --dev: let tests skip time, by POST /v1/dev/time. Its data cannot be used again
  -c, --config FILE      read settings from this YAML file (see docs/configuration.md)
      --SECTION.KEY V    set one setting, such as --node.id 2 or --listen.httpPort 36799
  -d                     log everything (the same as --logging.level debug)
      --print-config     print all settings with their sources, and exit
  -v, --version          print the version and exit
  -h, --help             print this text and exit

Prepare the data directory of each node once, before its first start:

      --format           prepare the data directory and exit. It needs these two:
      --cluster-id …         a name for the cluster, the same on every node
      --voters 1=…,2=…       all nodes, each with its own random string, the same on every node

Offline commands for a backup, or for the data directory of a stopped node (see docs/operations/restore.md):

  data info PATH         show its cluster and its last log entry
  data verify PATH       read all of it, and verify every checksum
  data restore FILE      create a new cluster from a backup, in the empty node.dataDir
  data recover DIR       the same from a surviving node's data directory, which is not modified
  data reset DIR         delete the data of a node
      --accept-data-loss     without it, the last three are dry runs
      --accept-damage        restore or recover what is left of a source that verify reports as damaged
      --identity FILE        the secret key of an encrypted backup

Convert the data of Assent 0.1 or 0.2 (see docs/operations/upgrade.md):

  data migrate DIR …     create a new cluster in the empty node.dataDir, from the data directories of
                         a majority of the stopped nodes, which are not modified
      --accept-data-loss     migrate from a minority, and start in quarantine
      --accept-damage        with --accept-data-loss: the same from damaged directories
`;

/** dtm's flags. Go accepts each with one dash or two. */
const GO_FLAGS: ReadonlyMap<string, string> = new Map([
  ['c', '--config'],
  ['d', '-d'],
  ['r', '-r'],
  ['v', '--version'],
  ['h', '--help'],
  ['help', '--help'],
]);
const GO_TRUE = /^(?:1|t|T|true|TRUE|True)$/;
const GO_FALSE = /^(?:0|f|F|false|FALSE|False)$/;
const SWITCHES: ReadonlySet<string> = new Set([
  '--version',
  '--help',
  '--print-config',
  '--format',
  '--dev',
  '--time-skipping',
  '-d',
  '-r',
]);
/**
 * The placeholder "…" is not a valid birth id (a node's random string), so that a copied example is
 * rejected.
 */
const VOTERS_FORM = '1=…,2=…,3=… (each node with its own random string)';
const ID = /^[0-9A-Za-z_-]{1,64}$/;

function parseVoters(text: string): readonly Member[] {
  const voters = text.split(',').map((item): Member => {
    const match = /^([1-9]\d{0,6})=([0-9A-Za-z_-]{1,64})$/.exec(item.trim());
    const [, id, birthId] = match ?? [];
    if (id === undefined || birthId === undefined) {
      throw new ConfigError([`--voters must be ${VOTERS_FORM}; got "${text.slice(0, 80)}"`]);
    }
    return { nodeId: Number(id), birthId };
  });
  if (new Set(voters.map(({ nodeId }) => nodeId)).size < voters.length) {
    throw new ConfigError(['--voters names a node twice']);
  }
  if (new Set(voters.map(({ birthId }) => birthId)).size < voters.length) {
    throw new ConfigError([
      '--voters has the same string for two nodes; each needs its own random one',
    ]);
  }
  return voters.sort((left, right) => left.nodeId - right.nodeId);
}

interface ParsedArguments {
  readonly switches: ReadonlySet<string>;
  readonly values: Map<string, string>;
}

/**
 * Only dtm's switches take a value. Others reject one, so that `--dev=false` does not start a node
 * whose data is deleted.
 */
function isOn(name: string, value: string | undefined, isGoFlag: boolean): boolean {
  if (value === undefined || (isGoFlag && GO_TRUE.test(value))) return true;
  if (isGoFlag && GO_FALSE.test(value)) return false;
  throw new ConfigError([`${name} takes no value; see --help`]);
}

function parseArguments(args: readonly string[]): ParsedArguments {
  const switches = new Set<string>();
  const values = new Map<string, string>();
  const left = args.at(-1) === '--' ? args.slice(0, -1) : [...args];
  for (let arg = left.shift(); arg !== undefined; arg = left.shift()) {
    const [, dashes, written = '', attached] = /^(--?)([^=]+)(?:=(.*))?$/s.exec(arg) ?? [];
    const goFlag = GO_FLAGS.get(written);
    const name = goFlag ?? `${dashes ?? ''}${written}`;
    if (SWITCHES.has(name)) {
      if (isOn(name, attached, goFlag !== undefined)) switches.add(name);
      continue;
    }
    if (!name.startsWith('--')) {
      throw new ConfigError([`unexpected argument "${arg.slice(0, 80)}"; see --help`]);
    }
    const value = attached ?? left.shift();
    if (value === undefined) throw new ConfigError([`${name} needs a value`]);
    values.set(name.slice(2), value);
  }
  return { switches, values };
}

function take(values: Map<string, string>, name: string): string | undefined {
  const value = values.get(name);
  values.delete(name);
  return value;
}

function formatIdentity(clusterId: string | undefined, voters: string | undefined): FormatIdentity {
  if (clusterId === undefined || !ID.test(clusterId)) {
    throw new ConfigError(['--format needs --cluster-id: letters, digits, - and _, at most 64']);
  }
  if (voters === undefined) throw new ConfigError([`--format needs --voters ${VOTERS_FORM}`]);
  return { clusterId, voters: parseVoters(voters) };
}

function parseData(args: readonly string[]): CommandLine {
  if (args.includes('--help') || args.includes('-h')) return { kind: 'help' };
  const [arg = '', path, ...rest] = args.filter(
    (one) => one !== ACCEPT_DATA_LOSS && one !== ACCEPT_DAMAGE,
  );
  const action = DATA_ACTIONS.find((one) => one === arg);
  if (action === undefined) {
    throw new ConfigError([
      `data must be followed by one of ${DATA_ACTIONS.join(', ')}; got "${arg.slice(0, 80)}"`,
    ]);
  }
  if (path === undefined || path.startsWith('-')) {
    throw new ConfigError([`data ${action} must be followed by a path; see --help`]);
  }
  const flagsAt = rest.findIndex((one) => one.startsWith('-'));
  const more =
    action === 'migrate' ? { morePaths: rest.splice(0, flagsAt < 0 ? rest.length : flagsAt) } : {};
  const line = parseCommandLine(rest);
  if (line.kind !== 'run')
    throw new ConfigError([
      `data ${action} takes only settings, ${ACCEPT_DATA_LOSS} and ${ACCEPT_DAMAGE}`,
    ]);
  const acceptsDataLoss = args.includes(ACCEPT_DATA_LOSS);
  const acceptsDamage = args.includes(ACCEPT_DAMAGE);
  const flags = new Map(line.flags);
  const identityFile = take(flags, 'identity');
  const keys = identityFile === undefined ? {} : { identityFile };
  const command = { action, path, ...more, ...keys, acceptsDataLoss, acceptsDamage };
  return { ...line, flags, kind: 'data', command };
}

/** @throws ConfigError */
export function parseCommandLine(args: readonly string[]): CommandLine {
  if (args[0] === 'data') return parseData(args.slice(1));
  const { switches, values } = parseArguments(args);
  if (switches.has('--help')) return { kind: 'help' };
  if (switches.has('--version')) return { kind: 'version' };
  // As in dtm, `-c ''` names no file.
  const file = take(values, 'config') || undefined;
  const clusterId = take(values, 'cluster-id');
  const voters = take(values, 'voters');
  if (switches.has('-d')) values.set('logging.level', 'debug');
  if (switches.has('-r')) values.set(RESET_FLAG, 'true');
  const configured = { file, flags: values };
  const skipsTime = switches.has('--time-skipping');
  if (skipsTime && !switches.has('--dev'))
    throw new ConfigError(['--time-skipping is only for tests, and needs --dev']);
  if (switches.has('--format')) {
    if (switches.has('--dev')) throw new ConfigError(['--dev formats by itself; omit --format']);
    return { kind: 'format', identity: formatIdentity(clusterId, voters), ...configured };
  }
  if (clusterId !== undefined || voters !== undefined) {
    throw new ConfigError(['--cluster-id and --voters belong to --format']);
  }
  const onlyPrints = switches.has('--print-config');
  if (switches.has('--dev'))
    return { kind: 'dev', onlyPrints, ...(skipsTime && { skipsTime }), ...configured };
  return { kind: onlyPrints ? 'printConfig' : 'run', ...configured };
}

// ------------------------------------------------------------------------------------------------
// The version of this build, as package.json says it.

function readVersion(): string {
  const file = new URL('../../../package.json', import.meta.url);
  const { version } = JSON.parse(readFileSync(file, 'utf8')) as { readonly version: string };
  return `v${version}`;
}

export const VERSION = readVersion();
