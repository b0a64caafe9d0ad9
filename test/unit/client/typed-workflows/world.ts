// The real engine in memory, one service that answers as a test says, and deploys of a workflow.

import { assert, expect, onTestFinished } from 'vitest';
import {
  createWorkflow,
  type StrictFlow,
  typed,
  type Workflow,
} from '../../../../src/client/index.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import {
  type ClientLibrary,
  type ClusterOptions,
  startCluster,
} from '../../../../src/testing/index.ts';
import { checkRecord } from '../../../simulation/record-invariants.ts';
import { ANY_2XX, WITH_KEY } from '../../../support/outcomes.ts';

export const S = 'http://service';

export async function world(settings: ClusterOptions['settings'] = {}, library?: ClientLibrary) {
  const answers = new Map<string, () => Response | Promise<Response>>();
  const cluster = await startCluster({
    settings,
    // A test that needs receipts asks for them with requireReceipt.
    withoutReceipts: [S],
    ...(library && { library }),
    services: {
      [S]: (request) => answers.get(new URL(request.url).pathname)?.() ?? Response.json({}),
    },
  });
  let violation: unknown;
  assert(cluster instanceof MemoryCluster);
  cluster.node.onStored = (transaction) => {
    try {
      checkRecord(transaction);
    } catch (error) {
      violation ??= error;
    }
  };
  onTestFinished(async () => {
    await cluster.close();
    expect(violation).toBeUndefined();
  });
  const errors: string[] = [];
  let stop = (): void => undefined;
  return {
    cluster,
    answers,
    errors,
    /** Replaces the running program, which stops dead. */
    deploy: (...workflows: Workflow[]) => {
      stop();
      const worker = cluster.newClient().worker({
        callback: 'http://program/assent',
        workflows,
        verifyCallback: false,
        onError: (error) => errors.push(String(error)),
      });
      const takeDown = cluster.serve('http://program', async (request) => {
        const { status, body } = await worker.serveCallback(request.url);
        return new Response(body, { status });
      });
      stop = () => {
        worker.halt();
        takeDown();
        stop = () => undefined;
      };
      return worker;
    },
    crash: () => stop(),
    calls: () =>
      cluster.calls
        .filter(({ url }) => url.startsWith(S))
        .map(({ op, branchId }) => `${op} ${branchId}`),
    callbacks: () => cluster.calls.filter(({ url }) => !url.startsWith(S)).length,
    /** The error with which it has failed. */
    failure: (handle: { result(): Promise<unknown> }) =>
      cluster.run(
        handle.result().then(
          (value) => ({ succeeded: value }),
          (error: unknown) => error,
        ),
      ),
  };
}

/** Starts `run` as the workflow `g`. */
export async function begun<Result>(
  at: World,
  run: (flow: StrictFlow) => Promise<Result>,
  changedSteps: string[] = [],
) {
  const workflow = workflowOf(run, changedSteps);
  return await at.cluster.run(at.deploy(workflow).start(workflow, undefined, { gid: 'g' }));
}

export function workflowOf<Result>(
  run: (flow: StrictFlow) => Promise<Result>,
  changedSteps: string[] = [],
) {
  return createWorkflow({ name: 'w', signals: { go: typed<unknown>() }, changedSteps, run });
}

export type World = Awaited<ReturnType<typeof world>>;

export const undoable = (path: string, payload: unknown = {}) => ({
  url: `${S}/${path}`,
  payload,
  compensate: { url: `${S}/undo-${path}` },
});

export const keyedUndoable = (path: string) => ({
  ...undoable(path),
  ...WITH_KEY,
  compensate: { url: `${S}/undo-${path}`, outcome: ANY_2XX },
});

export const status =
  (code: number, body: string | null = null) =>
  () =>
    new Response(body, { status: code });
