// assent import dtm and assent cutover: the migration from dtm (docs/migrating.md).

import { BlockList, isIP, isIPv6 } from 'node:net';
import type { OutputOf } from '../../contract/command.ts';
import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { Failure, usageFailure } from '../failure.ts';
import { readTextFile } from '../input-files.ts';
import { setPhase } from '../migration/phases.ts';
import {
  boundedDuration,
  CHANGE_OPTIONS,
  duration,
  endpoint,
  flag,
  integer,
  list,
  optional,
  orElse,
  REASON,
  text,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { durationText, numberText, pluralize, sentenceOf } from '../text.ts';
import type { Lines, View } from '../view.ts';
import { credentialsOf } from '../wire.ts';

type Migration = ResponseOf<'GET /v1/migration'>;
type Report = OutputOf<'import'>;

const STORE_OPTIONS = {
  dtmConfig: optional(
    text('file', "dtm's configuration file. Its environment variables count too."),
  ),
  boltFile: orElse('dtm.bolt', text('file', 'The store, if its driver is boltdb.')),
  timeZone: optional(
    text('zone', 'For MySQL, the time zone of the dtm process, such as UTC or Asia/Shanghai.'),
  ),
};

const PHASE_DESCRIPTIONS: Readonly<Record<Migration['phase'], string>> = {
  dtm: 'All requests go to dtm.',
  split: 'New gids go to Assent, and those that dtm has stay with dtm.',
  hold: "New gids go to Assent, and requests for dtm's gids wait. Stop dtm, and run the import.",
  import: "All requests go to Assent. One of dtm's gids is imported when it is asked for.",
  assent: 'All requests go to Assent. The import is complete.',
  back: 'New gids go to dtm, and those that Assent has stay with Assent.',
};

const ADOPTION_WARNING =
  ' What the other cluster has imported starts again from the status that dtm had, and may end differently.';

async function openDtm(options: Values<typeof STORE_OPTIONS>, { terminal }: Session) {
  const { readDtmConfig } = await import('../migration/dtm-config.ts');
  const { openStore, storeFailure } = await import('../migration/open-store.ts');
  const config = readDtmConfig(options, terminal.environment);
  const fail = (error: unknown): never => {
    throw storeFailure(config.store, error);
  };
  return { config, fail, store: await openStore(config.store).catch(fail) };
}

function showReport(report: Report, view: View): Lines {
  const { store, unfinished, finished, topics, imported, durationMs, isComplete, problems } =
    report;
  const rows = [
    { kind: 'unfinished', ...unfinished },
    { kind: 'finished', ...finished },
  ];
  const invalid = unfinished.invalid + finished.invalid;
  return [
    view.facts({ store, topics: numberText(topics) }),
    '',
    view.table(rows, {
      transactions: ({ kind }) => kind,
      'in dtm': ({ inStore }) => inStore,
      'in assent': ({ inAssent }) => inAssent,
      'left out': ({ leftOut }) => leftOut,
      invalid: (row) => row.invalid,
    }),
    invalid > 0 && [
      '',
      view.table(problems, { gid: ({ gid }) => gid, problem: ({ problem }) => problem }),
    ],
    invalid > 0 &&
      !isComplete && [
        '',
        view.wrapped(
          'Settle these in dtm or change the settings, and run the import again. --skip-invalid abandons them.',
        ),
      ],
    isComplete && [
      '',
      view.wrapped(
        `The import is complete and verified. This run imported ${pluralize(imported, 'transaction')} in ${durationText(durationMs)}.`,
      ),
    ],
  ];
}

const importDtm = command({
  name: 'import dtm',
  summary: "Import the transactions and topics from dtm's store, and fence it.",
  details: 'Stop dtm first, except for a dry run. If it is interrupted, run it again.',
  example: '--dtm-config conf.yml',
  options: {
    ...STORE_OPTIONS,
    finishedWithin: optional(duration('Leave out the transactions that ended earlier than this.')),
    skipInvalid: flag('Abandon the transactions that cannot be imported.'),
    adopt: flag('Take the store from another cluster, which must never run again.'),
    ...CHANGE_OPTIONS,
  },
  prints: ['import'],
  async run({ finishedWithin, skipInvalid, adopt, reason, dryRun, ...storeOptions }, session) {
    const { cluster, terminal } = session;
    await cluster.call('POST /v1/migration/lookup', { gids: [] }, { effect: 'none' });
    const { Importer } = await import('../migration/importer.ts');
    const { config, store, fail } = await openDtm(storeOptions, session);
    const finishedSinceMs = finishedWithin === undefined ? 0 : terminal.nowMs() - finishedWithin;
    const options = { skipInvalid, adopts: adopt, finishedSinceMs, reason };
    const importer = new Importer(cluster, store, config, options);
    try {
      const checked = await session.withProgress((progress) =>
        importer.check(dryRun ? 'all' : 'unfinished', progress),
      );
      if (dryRun || (checked.problems.length > 0 && !skipInvalid)) return checked;
      const plan = `${checked.store} has ${pluralize(checked.unfinished.inStore, 'unfinished transaction')}. dtm must be stopped. It will never work on them again.${adopt ? ADOPTION_WARNING : ''}`;
      await session.confirm(plan, (sanitized, view) => view.wrapped(sanitized));
      return await session.withProgress((progress) => importer.run(progress));
    } catch (error) {
      return fail(error);
    } finally {
      await store.close();
    }
  },
  show: showReport,
  exit: ({ isComplete, problems }) => (problems.length > 0 && !isComplete ? 'partly' : 'ok'),
});

function showMigration({ id, phase, router }: Migration, view: View): Lines {
  const reached = router?.isLive === true ? router.phase : phase;
  return [
    view.facts({
      phase: reached === phase ? phase : `${reached}, changing to ${phase}`,
      id: id ?? undefined,
      router: router === null ? 'none' : `${router.name}${router.isLive ? '' : ', stopped'}`,
      ...(router && {
        requests: `${numberText(router.toDtm)} to dtm, ${numberText(router.toAssent)} to Assent, ${numberText(router.failed)} failed`,
        held: `${numberText(router.held)} now, at most for ${numberText(router.longestHoldMs)} ms`,
        'unfinished in dtm':
          router.unfinishedInDtm === null ? undefined : numberText(router.unfinishedInDtm),
        problem: router.problem === null ? undefined : sentenceOf(router.problem),
      }),
    }),
    router?.isLive === true && ['', view.wrapped(PHASE_DESCRIPTIONS[reached])],
  ];
}

/** A node's gRPC port follows its HTTP port, as in dtm. */
function nextPort(origin: string): string {
  const url = new URL(origin);
  if (url.port === '')
    throw usageFailure(
      `the gRPC port for ${origin} is not known`,
      'Give --dtm-grpc and --grpc-endpoints.',
    );
  url.port = String(Number(url.port) + 1);
  return url.origin;
}

function networksOf(ranges: readonly string[]): BlockList {
  const networks = new BlockList();
  for (const range of ranges) {
    const [, address = '', bits] = /^([^/]*)(?:\/(\d+))?$/.exec(range) ?? [];
    const [family, bitsMax] = isIPv6(address) ? (['ipv6', 128] as const) : (['ipv4', 32] as const);
    if (isIP(address) === 0 || Number(bits ?? 0) > bitsMax)
      throw usageFailure(`--trusted-networks must list ranges such as 10.0.0.0/8, not "${range}"`);
    networks.addSubnet(address, Number(bits ?? bitsMax), family);
  }
  return networks;
}

const serve = command({
  name: 'cutover serve',
  summary: "Run the router, which stands at dtm's address during the migration.",
  details:
    "It serves dtm's protocol over HTTP and gRPC until it is interrupted, and needs access to dtm's store.",
  example: '--dtm-config conf.yml --dtm 127.0.0.1:46789',
  options: {
    ...STORE_OPTIONS,
    dtm: { ...endpoint, help: "dtm's HTTP address." },
    dtmGrpc: optional({
      ...endpoint,
      help: "dtm's gRPC address. Default: the port after its HTTP port.",
    }),
    grpcEndpoints: optional(
      list({
        ...endpoint,
        help: 'The gRPC addresses of the nodes. Default: the ports after those of --endpoints.',
      }),
    ),
    host: optional(text('address', 'The address on which it listens. Default: all.')),
    trustedNetworks: optional(
      list(
        text('range', 'The addresses and CIDR ranges of its clients. Default: only this machine.'),
      ),
    ),
    port: orElse('36789', integer('Its HTTP port.', 1, 65_535)),
    grpcPort: orElse('36790', integer('Its gRPC port.', 1, 65_535)),
    serviceTokenFile: optional(
      text('file', 'A token that it adds to requests without credentials.'),
    ),
  },
  prints: ['GET /v1/migration'],
  async *run(
    { dtm, dtmGrpc, grpcEndpoints, host, port, grpcPort, serviceTokenFile, ...others },
    session,
  ) {
    const { trustedNetworks = [], ...storeOptions } = others;
    const trusted = networksOf(trustedNetworks);
    const { cluster, globals, terminal } = session;
    const migration = await cluster.call('GET /v1/migration', {});
    if (cluster.endpoints.includes(dtm)) throw usageFailure('--dtm is one of --endpoints');
    const options = {
      host,
      trusted,
      ports: { http: port, grpc: grpcPort },
      dtm: { http: dtm, grpc: dtmGrpc ?? nextPort(dtm) },
      assent: { http: cluster.endpoints, grpc: grpcEndpoints ?? cluster.endpoints.map(nextPort) },
      ca: credentialsOf(globals, terminal).tls.ca,
      serviceToken:
        serviceTokenFile === undefined ? undefined : readTextFile(serviceTokenFile).trim(),
    };
    const { Router } = await import('../migration/router.ts');
    const { config, store, fail } = await openDtm(storeOptions, session);
    try {
      yield* new Router(cluster, store, config, options, migration).run();
    } catch (error) {
      if (!(error instanceof Failure) || error.exit !== 'interrupted') fail(error);
    }
  },
  show: ({ phase, router }) =>
    router?.problem
      ? `The phase ${phase} is not reached: ${router.problem}`
      : `${router?.phase ?? phase}: ${PHASE_DESCRIPTIONS[router?.phase ?? phase]}`,
});

function phaseCommand(phase: 'split' | 'hold' | 'back', summary: string) {
  return command({
    name: `cutover ${phase}`,
    summary,
    options: {
      wait: orElse('1m', boundedDuration('How long to wait for the router.')),
      reason: optional(REASON),
    },
    prints: ['GET /v1/migration'],
    run: ({ wait, reason }, { cluster }) => setPhase(cluster, { phase, reason }, wait),
    show: showMigration,
  });
}

export const MIGRATION_COMMANDS = [
  importDtm,
  serve,
  command({
    name: 'cutover status',
    summary: 'Show the phase of the migration, and what the router has done.',
    prints: ['GET /v1/migration'],
    run: (_input, { cluster }) => cluster.call('GET /v1/migration', {}),
    show: showMigration,
  }),
  phaseCommand('split', 'Copy the topics, and send new gids to Assent.'),
  phaseCommand('hold', "Hold the requests for dtm's gids, so that dtm can be stopped."),
  phaseCommand('back', 'Copy the topics back, and send new gids to dtm again.'),
  command({
    name: 'cutover reset',
    summary: 'Forget the migration, so that another store of dtm can be migrated.',
    details: 'Imported transactions stay, and the earlier store stays fenced.',
    options: CHANGE_OPTIONS,
    prints: ['GET /v1/migration'],
    needsConfirmation: true,
    plan: () =>
      'The cluster will refuse the store that it has migrated so far, and a router will send all requests to dtm.',
    run: ({ reason }, { cluster }) =>
      cluster.call('POST /v1/migration/id', { id: null, reason }, { effect: 'idempotent' }),
    show: showMigration,
  }),
];
