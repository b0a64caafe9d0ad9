// Whatever its code, a workflow has the same outcome and effects with outages as without.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { RefusedError, type Worker, WorkflowFailedError } from '../../../../src/client/index.ts';
import { type MemoryCluster, startMemoryCluster } from '../../../../src/testing/cluster.ts';
import {
  CLUSTER_URL,
  connectionReset,
  type SentRequest,
} from '../../../../src/testing/messages.ts';
import { VirtualProcess } from '../../../../src/testing/virtual-process.ts';
import { CHILD, compile, HOUR_MS, type Program, programs, SERVICE } from './programs.ts';
import { workflowOf } from './world.ts';

interface Outage {
  /** Selects one of the requests of the run without outages. */
  readonly at: number;
  readonly kind: 'program' | 'leader' | 'connection';
  readonly isDelivered: boolean;
  /** Of a program that has crashed. */
  readonly downMs: number;
}

/** The effects of all steps, behind a barrier. */
class Ledger {
  readonly applied = new Set<string>();
  readonly undone: string[] = [];

  apply(step: string): void {
    if (!this.undone.includes(step)) this.applied.add(step);
  }

  undo(step: string): void {
    if (!this.undone.includes(step)) this.undone.push(step);
  }

  readonly serve = ({ url }: Request): Response => {
    const { pathname, searchParams } = new URL(url);
    // The only step of a child stands for its step in the parent: `g~2.s1` for `s1~2`.
    const [, run, child] = /^g~(2\.)?(.+)$/.exec(searchParams.get('gid') ?? '') ?? [];
    const step =
      child === undefined ? (searchParams.get('branch_id') ?? '') : child + (run ? '~2' : '');
    if (pathname === '/refuse') return new Response(step, { status: 409 });
    if (pathname === '/undo') this.undo(step);
    else this.apply(step);
    return Response.json(step);
  };
}

/** A program that a supervisor restarts. */
class Supervised {
  readonly #cluster: MemoryCluster;
  readonly #workflow: ReturnType<typeof workflowOf>;
  readonly errors: unknown[] = [];
  #stop: (() => void) | undefined;

  constructor(cluster: MemoryCluster, workflow: ReturnType<typeof workflowOf>) {
    this.#cluster = cluster;
    this.#workflow = workflow;
  }

  start(): Worker {
    const cluster = this.#cluster;
    const ports = new VirtualProcess(cluster);
    const worker = cluster.newClient({}, ports).worker({
      callback: 'http://program/',
      workflows: [this.#workflow, CHILD],
      verifyCallback: false,
      onError: (error) => {
        // Or it would be called back for years, and the test would show a timeout.
        if (this.errors.push(error) === 1)
          void cluster.client
            .workflow(this.#workflow, 'g')
            .cancel()
            .catch(() => undefined);
      },
    });
    let reset = (): void => undefined;
    const crashed = new Promise<{ status: number; body: string }>((resolve) => {
      reset = () => resolve({ status: 502, body: '' });
    });
    const takeDown = cluster.serve('http://program', async ({ url }) => {
      const { status, body } = await Promise.race([worker.serveCallback(url), crashed]);
      return new Response(body, { status });
    });
    this.#stop = () => {
      worker.halt();
      ports.crash();
      takeDown();
      reset();
    };
    return worker;
  }

  crash(downMs: number): void {
    if (this.#stop === undefined) return;
    this.#stop();
    this.#stop = undefined;
    const { time } = this.#cluster;
    time.work.outside(() => time.after(downMs, () => this.start(), true));
  }
}

/** Counts the requests of the workflow, and lets the outages strike at theirs. */
function inject(cluster: MemoryCluster, program: Supervised, outages: readonly Outage[]) {
  const counted = { requests: 0 };
  const isOfTest = ({ url }: SentRequest) =>
    url.origin === CLUSTER_URL && !url.pathname.endsWith('checkpointWorkflow');
  cluster.network.intercept = async (sent) => {
    const at = isOfTest(sent) ? -1 : counted.requests++;
    const outage = outages.find((one) => one.at === at);
    if (outage === undefined) return await cluster.network.deliver(sent);
    if (outage.isDelivered) await cluster.network.deliver(sent);
    if (outage.kind === 'program') program.crash(outage.downMs);
    if (outage.kind === 'leader') cluster.node.crash();
    throw connectionReset();
  };
  return counted;
}

async function play(code: Program, outages: readonly Outage[]) {
  // So that a long outage costs few callbacks.
  const retryInterval = outages.some(({ downMs }) => downMs > HOUR_MS) ? '2h' : '10s';
  const ledger = new Ledger();
  const { run, signals } = compile(code, ledger);
  const workflow = { ...workflowOf(run), retryInterval } as const;
  const cluster = await startMemoryCluster({
    services: { [SERVICE]: ledger.serve },
    withoutReceipts: [SERVICE],
    // The last signal can be due days after the end.
    settings: { 'retention.finishedMs': 365 * 24 * HOUR_MS },
  });
  const program = new Supervised(cluster, workflow);
  try {
    const startMs = cluster.time.nowMs;
    await cluster.run(program.start().start(workflow, undefined, { gid: 'g' }));
    const counted = inject(cluster, program, outages);
    const handle = cluster.client.workflow(workflow, 'g');
    for (const { key, atMs } of signals) {
      await cluster.skip(startMs + atMs - cluster.time.nowMs);
      if (cluster.records.newest('g')?.hasEnded === true) break;
      await cluster
        .run(handle.signal('go', key, { key }))
        .catch((error: unknown) => expect(error).toBeInstanceOf(RefusedError));
    }
    if (cluster.records.newest('g')?.hasEnded !== true) await cluster.ended('g');
    let committed: readonly string[] = [];
    const outcome = await cluster.run(handle.result()).catch((error: unknown) => {
      if (!(error instanceof WorkflowFailedError)) throw error;
      committed = error.committed;
      return error.message;
    });
    const { generation = 1 } = await cluster.run(handle.status());
    const isOfLastRun = (step: string): boolean => generation === 1 || step.endsWith('~2');
    const effects = {
      applied: [...ledger.applied].sort(),
      undone: ledger.undone.filter(isOfLastRun),
      // The refused steps of an earlier run are closed in any order.
      closed: ledger.undone.filter((step) => !isOfLastRun(step)).sort(),
      final: [
        ...[...ledger.applied].filter((step) => !isOfLastRun(step)),
        ...committed.map((step) => (generation === 1 ? step : `${step}~2`)),
      ].sort(),
    };
    return { ...counted, end: { outcome, effects, errors: program.errors } };
  } finally {
    await cluster.close();
  }
}

function outagesOf(downMsMax: number): fc.Arbitrary<readonly Outage[]> {
  const outage = fc.record({
    at: fc.noBias(fc.nat(999)),
    kind: fc.constantFrom('program', 'program', 'program', 'leader', 'connection'),
    isDelivered: fc.boolean(),
    downMs: fc.noBias(fc.integer({ min: 1, max: downMsMax })),
  });
  return fc.array(outage, { minLength: 1, maxLength: 3 });
}

async function check(code: Program, outages: readonly Outage[]): Promise<void> {
  const { requests, end } = await play(code, []);
  expect(end.errors).toEqual([]);
  const { applied, undone, closed, final } = end.effects;
  const standing = applied.filter((step) => !undone.includes(step) && !closed.includes(step));
  expect(standing).toEqual(typeof end.outcome === 'string' ? final : applied);
  const placed = outages.map((outage) => ({ ...outage, at: outage.at % requests }));
  expect((await play(code, placed)).end).toEqual(end);
}

const numRuns = Number(process.env['PROGRAM_RUNS'] ?? 30);
const SLOW = { timeout: numRuns * 10_000 };

it('any program, with outages of up to two minutes', SLOW, async () => {
  await fc.assert(fc.asyncProperty(programs('any'), outagesOf(120_000), check), { numRuns });
});

it(
  'a program of signals and deadlines, with outages that cover several of them',
  SLOW,
  async () => {
    await fc.assert(fc.asyncProperty(programs('fixed times'), outagesOf(40 * HOUR_MS), check), {
      numRuns,
    });
  },
);
