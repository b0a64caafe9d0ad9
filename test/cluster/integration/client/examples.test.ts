// Every program in examples/, and every curl of docs/patterns, against three nodes: what the pages say
// that they print is what they print.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startMariaDb, startPostgreSql } from '../../../sdk/databases/index.ts';
import { until } from '../../../support/local-cluster.ts';
import { blocksIn } from '../../../support/manual.ts';
import {
  blocksOf,
  EXAMPLES_PAGE,
  pages,
  ROOT,
  withoutPortsAndTimes,
} from '../../../support/pattern-pages.ts';
import { pagesInRelease, programsIn, RELEASE } from '../../../support/released-programs.ts';
import { threeNodes } from '../lib/fixture.ts';

const EXAMPLES = programsIn('examples');
const PATTERNS = programsIn('examples/patterns');
const on = threeNodes();
const blocks = [...pages(), EXAMPLES_PAGE].flatMap(blocksOf);

interface Ended {
  readonly code: number | null;
  readonly output: string;
  readonly errors: string;
}

interface RunOptions {
  /** Called when it prints its first line. */
  readonly onOutput?: () => void;
  readonly basePort?: string;
  readonly databaseUrl?: string;
}

async function run(
  program: string,
  args: readonly string[],
  { onOutput = () => undefined, basePort, databaseUrl }: RunOptions = {},
): Promise<Ended> {
  const env = {
    ...process.env,
    ...(basePort === undefined ? {} : { ASSENT_BASE_PORT: basePort }),
    ...(databaseUrl === undefined ? {} : { TEST_DATABASE_URL: databaseUrl }),
  };
  const child = spawn(program, args, { cwd: ROOT, env, stdio: ['ignore', 'pipe', 'pipe'] });
  child.stdout.once('data', onOutput);
  const closed = once(child, 'close') as Promise<[number | null]>;
  const [output, errors, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    closed,
  ]);
  return { code, output, errors };
}

async function runExample(
  name: string,
  args: readonly string[],
  options?: RunOptions,
): Promise<Ended> {
  return await run(
    process.execPath,
    ['--import', 'tsx', resolve(PATTERNS, name), ...args],
    options,
  );
}

it('the subscription passes its own tests', { timeout: 300_000 }, async () => {
  const { code, output } = await runExample(
    join(EXAMPLES, 'subscription/subscription.test.ts'),
    [],
  );
  expect(output).toMatch(/ pass 2\n/);
  expect(code).toBe(0);
});

// test/sdk/databases/tutorial.test.ts runs today's.
if (RELEASE !== undefined)
  it("the release's order service passes its own tests", { timeout: 600_000 }, async () => {
    const server = await startPostgreSql();
    if (server.kind === 'skipped') throw new Error(server.reason);
    onTestFinished(() => server.stop());
    const ended = await runExample(join(EXAMPLES, 'orders/orders.test.ts'), [], {
      databaseUrl: server.url,
    });
    expect(ended).toMatchObject({
      code: 0,
      output: expect.stringMatching(/ pass [1-9]/) as unknown,
    });
  });

/** A release's example must print what that release's page shows. */
function shownOutput(name: string): string {
  const marker = `output: examples/(patterns/)?${name}`;
  const shown = RELEASE === undefined ? blocks : blocksIn('', pagesInRelease(RELEASE, marker));
  const block = shown.find(({ comment }) => new RegExp(`^${marker}$`).test(comment));
  if (block === undefined) throw new Error(`no page shows the output of ${name}`);
  return block.text;
}

const lines = (output: string) => withoutPortsAndTimes(output).trimEnd().split('\n');

/**
 * Every line of the page, as often as it stands there. On a busy machine a participant may be called
 * once more than on the page, and two participants may speak in the other order.
 */
function expectLines(ended: Ended, page: string): void {
  const printed = lines(ended.output);
  const missing = lines(page).filter((line) => {
    const at = printed.indexOf(line);
    if (at >= 0) printed.splice(at, 1);
    return at < 0;
  });
  expect({ missing, ...ended }).toMatchObject({ missing: [], code: 0 });
}

const httpUrls = () => on.cluster.nodes.flatMap(({ url }) => ['--url', url]);

function grpcUrls(): string[] {
  return on.cluster.nodes.flatMap(({ directory }) => {
    const config = readFileSync(join(directory, 'node.yaml'), 'utf8');
    return ['--url', `127.0.0.1:${/^GrpcPort: (\d+)$/m.exec(config)?.[1] ?? ''}`];
  });
}

describe('the examples print what their pages show, and the balances are correct', () => {
  it.each(['saga.ts', 'tcc.ts', 'msg.ts', 'workflow.ts'])('%s', async (name) => {
    expectLines(await runExample(name, httpUrls()), shownOutput(name));
  });

  it('grpc-saga.ts', async () => {
    expectLines(await runExample('grpc-saga.ts', grpcUrls()), shownOutput('grpc-saga.ts'));
  });

  it('xa.ts without a database says how to give one', async () => {
    const { code, output } = await runExample('xa.ts', httpUrls());
    expect([code, output]).toEqual([2, expect.stringContaining('--database postgresql://')]);
  });

  it.each([
    ['saga.ts', '--url', 'nonsense'],
    ['grpc-saga.ts', '--url', 'nonsense'],
    ['tcc.ts', '--bogus'],
    ['xa.ts', '--database', 'foo://x'],
  ])('%s with %s %s says in one line what is wrong', async (name, ...args) => {
    const { code, output, errors } = await runExample(name, args);
    expect([code, output, errors]).toEqual([2, '', expect.stringMatching(/^[^\n]+\n$/)]);
  });

  it('they find the cluster of ASSENT_BASE_PORT', async () => {
    const basePort = new URL(on.cluster.node(1).url).port;
    expectLines(await runExample('saga.ts', [], { basePort }), shownOutput('saga.ts'));
  });

  it.each(['saga.ts', 'grpc-saga.ts'])(
    '%s says in one line that no cluster answers',
    async (name) => {
      // Nobody listens there: a node's own ports are the free ones that the system gives.
      const { code, output, errors } = await runExample(name, [], { basePort: '1100' });
      expect([code, output]).toEqual([2, '']);
      expect(errors).toMatch(
        /^no cluster answers at .*127\.0\.0\.1:110[01], .*: start one with cluster\/up\.sh.*\n$/,
      );
    },
  );

  it('xa.ts on PostgreSQL and MariaDB', { timeout: 120_000 }, async ({ skip }) => {
    const servers = await Promise.all([startPostgreSql(), startMariaDb()]);
    try {
      const urls = servers.flatMap((server) => {
        if (server.kind === 'skipped') return skip(server.reason);
        return ['--database', server.url];
      });
      expectLines(await runExample('xa.ts', [...urls, ...httpUrls()]), shownOutput('xa.ts'));
    } finally {
      for (const server of servers) if (server.kind !== 'skipped') await server.stop();
    }
  });
});

describe('the curls of the pages work as pasted', () => {
  const curls = blocks.flatMap((block, at) =>
    block.comment === 'run' ? [{ ...block, prints: blocks[at + 1]?.text ?? '' }] : [],
  );

  it.each(curls.map((curl, at) => [`${curl.page}, ${at + 1}`, curl] as const))(
    '%s',
    async (_name, curl) => {
      const script = curl.text.replaceAll('http://127.0.0.1:36789', on.cluster.node(1).url);
      const ended = await run('bash', ['-c', script]);
      expect(lines(ended.output), ended.errors).toEqual(lines(curl.prints));
    },
  );
});

describe('the balances are correct when the leader is killed half-way', () => {
  it.each(['saga.ts', 'msg.ts'])('%s', async (name) => {
    const leader = await on.cluster.leader();
    const kill = () => on.cluster.signal(leader.id, 'SIGKILL');
    const args = ['--import', 'tsx', join(PATTERNS, name), ...httpUrls()];
    const ended = await run(process.execPath, args, { onOutput: kill });
    await on.cluster.start(leader.id);
    await until('the killed node is ready', 30_000, async () =>
      (await fetch(`${leader.url}/readyz`)).status === 200 ? true : undefined,
    );
    expect(ended).toMatchObject({
      code: 0,
      output: expect.stringMatching(/the balances are correct\n$/) as unknown,
    });
  });
});
