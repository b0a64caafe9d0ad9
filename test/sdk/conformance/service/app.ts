// One deployment: a client, a worker and the handlers.

import {
  type AssentClient,
  Branch,
  branchHandler,
  createClient,
  createRouter,
  type ExpressMiddleware,
  FailureError,
  type SignatureOptions,
  typed,
  type Worker,
  type WorkflowHandle,
} from '../../../../src/client/index.ts';
import type { Commands, Deployment, Status } from '../language.ts';
import { CHECKED } from './checked.ts';
import { runCode } from './code.ts';
import { type Connection, type Database, openDatabase } from './database.ts';
import { defined } from './defined.ts';
import { type Workflows, workflowNamed, workflowsOf } from './interpreter.ts';
import { concurrencyOf, message, operateSchedule, RUN_WAIT_MS, saga, tcc } from './patterns.ts';
import { presetAt } from './payments.ts';

type Handlers = {
  readonly [Name in Exclude<keyof Commands, 'deploy' | 'close'>]: (
    given: Commands[Name],
  ) => Promise<unknown>;
};

function signatureOf(given: NonNullable<Deployment['signature']>): SignatureOptions {
  const workers = Object.entries(given.workerKeysFiles ?? {}).map(
    ([name, file]) => [name, { file }] as const,
  );
  return {
    audience: given.audience,
    callers: given.callers ?? 'any',
    keys: { file: given.keysFile },
    workerKeys: Object.fromEntries(workers),
  };
}

/** Undefined: the worker sends the request. */
function destinationOf({ queue, callback }: { queue?: string; callback?: string }) {
  if (queue !== undefined) return { queue };
  return callback === undefined ? undefined : { callback };
}

export class App {
  readonly routes: ExpressMiddleware;
  readonly #handlerUrl: string;
  readonly #client: AssentClient;
  readonly #workflows: Workflows;
  readonly #worker: Worker;
  readonly #database: Database;

  readonly commands: Handlers = {
    shutdown: () => this.#worker.close(),
    verify: () => this.#worker.verify(),
    start: async (given) => {
      const { workflow: name, input, gid, labels } = given;
      const to = destinationOf(given);
      const [workflow, options] = [
        workflowNamed(name, this.#workflows),
        defined({ gid, labels, ...concurrencyOf(given) }),
      ];
      if (to === undefined) await this.#worker.start(workflow, input, options);
      else await this.#client.startWorkflow(workflow, input, { ...options, ...to });
    },
    signal: (given) =>
      this.#handle(given).signal(
        given.signal,
        given.data,
        defined({ key: given.key, id: given.id }),
      ),
    signalWithStart: async (given) => {
      const { input, signal, data, gid, id } = given;
      const to = destinationOf(given);
      const workflow = workflowNamed(given.workflow, this.#workflows);
      const options = defined({ gid, id, ...concurrencyOf(given) });
      if (to === undefined)
        await this.#worker.signalWithStart(workflow, input, signal, data, options);
      else await this.#client.signalWithStart(workflow, input, signal, data, { ...options, ...to });
    },
    progress: (given) =>
      given.equals === undefined
        ? this.#handle(given).progress()
        : this.#handle(given).waitForProgress((value) => value === given.equals),
    schedule: async (given) => {
      const { id, input, cron, timeZone, everyMs: every, overlap, paused } = given;
      const options = defined({
        id,
        cron,
        timeZone,
        every,
        overlap,
        paused,
        ...concurrencyOf(given),
      });
      const [workflow, to] = [workflowNamed(given.workflow, this.#workflows), destinationOf(given)];
      if (to === undefined) await this.#worker.schedule(workflow, input, options);
      else await this.#client.scheduleWorkflow(workflow, input, { ...options, ...to });
    },
    operateSchedule: (given) => operateSchedule(this.#client, given),
    tryCancel: async (given) => (await this.#handle(given).tryCancel(given.reason)).state,
    cancel: async (given) => (await this.#handle(given).cancel(given.reason)).state,
    status: async (given): Promise<Status> => {
      const {
        status,
        waitingFor = '',
        error = '',
        committed = [],
        generation = 1,
        untakenSignals = [],
        activity = '',
        pending = [],
        cancelled = false,
      } = await this.#handle(given).status();
      const work = pending.map(({ until, ...one }) => ({
        gid: '',
        attempts: 0,
        error: '',
        ...one,
        untilMs: until?.getTime() ?? 0,
      }));
      return {
        status,
        waitingFor,
        error,
        committed,
        generation,
        untakenSignals,
        activity,
        pending: work,
        cancelled,
      };
    },
    result: (given) => this.#handle(given).result(),
    replay: async ({ workflows, gids }) => {
      const report = await this.#client.replayWorkflows([...workflowsOf(workflows).values()], {
        gids,
      });
      return report.findings.map(({ gid }) => gid);
    },
    saga: (given) => saga(this.#client, given),
    tcc: (given) => tcc(this.#client, given),
    message: (given) => message(this.#client, given),
    sendOnCommit: async ({ id, action, labels, checkBack, queue, argument }) => {
      const options = defined({ id, checkBack, queue, barrier: this.#database.barrier });
      const result = await this.#client
        .msg(defined({ labels }))
        .sendOnCommit(options, async (connection, draft) => {
          draft.add({ action, payload: await this.#local(id, argument)(connection) });
        });
      return result.kind === 'done' ? result.kind : result.why;
    },
    sagaOnCommit: async (given) => {
      const { gid, labels, checkBack, queue, argument } = given;
      const handle = await this.#client
        .saga(defined({ gid, labels, ...concurrencyOf(given) }))
        .startOnCommit(
          defined({ checkBack, queue, barrier: this.#database.barrier }),
          async (connection, draft) => {
            const payload = await this.#local(gid, argument)(connection);
            for (const step of given.steps) draft.add({ ...step, payload });
          },
        );
      return given.run === true ? await handle.result({ waitMs: RUN_WAIT_MS }) : null;
    },
    workflowOnCommit: async (given) => {
      const { gid, labels, checkBack } = given;
      const to = destinationOf(given);
      const { barrier } = this.#database;
      const workflow = workflowNamed(given.workflow, this.#workflows);
      const options = defined({ gid, labels, checkBack, barrier, ...concurrencyOf(given) });
      const save = this.#local(gid, given.argument);
      const handle = await (to === undefined
        ? this.#worker.startOnCommit(workflow, options, save)
        : this.#client.startOnCommit(workflow, { ...options, ...to }, save));
      return given.run === true ? await handle.result() : null;
    },
    forwardWebhook: ({ headers, body, secret, webhookUrl, ...at }) =>
      this.#client.forwardWebhook(
        presetAt(at),
        { headers, body },
        { secret, ...defined({ url: webhookUrl }) },
      ),
    prune: ({ clusterId }) =>
      this.#client.pruneBarrier(this.#database.barrier, { clusterId, olderThan: '1d' }),
  };

  constructor(deployment: Deployment) {
    const { endpoints, totalTimeoutMs, signingKeysFile: file, signature } = deployment;
    const signingKeys = file === undefined ? undefined : { file };
    this.#handlerUrl = deployment.handlerUrl;
    const { withoutReceipts } = deployment;
    this.#client = createClient(
      defined({ endpoints, withoutReceipts, totalTimeoutMs, signingKeys }),
    );
    this.#workflows = workflowsOf(deployment.workflows);
    this.#database = openDatabase(deployment.database);
    this.#worker = this.#newWorker(deployment);
    const { barrier } = this.#database;
    const routes = {
      '/callback': this.#worker,
      '/plain': branchHandler((branch, payload) => runCode(this.#handlerUrl, branch, payload)),
      '/checked': branchHandler(CHECKED, (branch, payload) =>
        runCode(this.#handlerUrl, branch, payload),
      ),
      '/result': branchHandler(typed<Commands['result']>(), (_branch, given) =>
        this.#handle(given).result(),
      ),
      '/call': branchHandler(async (branch, payload) => {
        await barrier.call(branch, this.#business(branch, payload));
      }),
      '/remember': branchHandler((branch, payload) =>
        barrier.remember(branch, this.#business(branch, payload)),
      ),
      '/undo': branchHandler(async (branch) => {
        await barrier.undo(branch, (connection, result) =>
          this.#business(branch, result)(connection),
        );
      }),
      '/fallback': branchHandler(typed<{ declare?: boolean }>(), async (branch, payload) => {
        try {
          await barrier.call(branch, this.#business(branch, payload));
        } catch (error) {
          if (!(error instanceof FailureError)) throw error;
          if (payload.declare === true) await branch.declareFallback();
          await runCode(this.#handlerUrl, branch, 'fallback');
        }
      }),
      '/send-on-commit': branchHandler(
        typed<{ id?: string; action: string; checkBack: string }>(),
        async (branch, { id = branch.deriveGid('message'), action, checkBack }) => {
          await this.#client
            .msg()
            .sendOnCommit({ id, barrier, checkBack, branch }, async (connection, draft) => {
              draft.add({ action, payload: await this.#business(branch, null)(connection) });
            });
        },
      ),
      '/check-back': branchHandler((branch) => barrier.queryPrepared(branch)),
    };
    this.routes = createRouter(routes, {
      signature: signature === undefined ? false : signatureOf(signature),
    }).express;
  }

  async close(): Promise<void> {
    await this.#worker.close();
    await this.#database.close();
  }

  #newWorker({ queue, callback, runsMax, answersCheckBacks }: Deployment): Worker {
    const options = {
      ...defined({ callback, runsMax }),
      workflows: [...this.#workflows.values()],
      verifyCallback: false,
      onError: (error: unknown, gid: string) => console.error(`${gid}: ${String(error)}`),
    };
    if (queue === undefined) return this.#client.worker({ ...options, callback: callback! });
    const barriers = answersCheckBacks === true ? [this.#database.barrier] : [];
    return this.#client.worker({ ...options, queue, barriers });
  }

  #handle({
    workflow: name,
    gid,
    viaWorker,
  }: Commands['status'] & { viaWorker?: boolean }): WorkflowHandle {
    const workflow = workflowNamed(name, this.#workflows);
    return viaWorker === true
      ? this.#worker.handle(workflow, gid)
      : this.#client.workflow(workflow, gid);
  }

  /** The local transaction of a message or a start on commit. */
  #local(gid: string, argument: unknown) {
    const branch = new Branch({ gid, transactionType: 'msg', branchId: '00', op: 'msg' });
    return this.#business(branch, argument);
  }

  #business(branch: Branch, argument: unknown) {
    return async (connection: Connection): Promise<unknown> => {
      await this.#database.noteEffect(connection, branch);
      return runCode(this.#handlerUrl, branch, argument);
    };
  }
}
