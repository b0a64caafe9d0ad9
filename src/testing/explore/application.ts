// Simulates crashes of the application under test, and restarts it automatically.
//
// A crash ends the function or handler in which it happens. It also replaces every worker and
// workflow engine by a new one with the same options, as a restart does. The test holds proxies,
// which always forward to the current ones.

import { isPromise } from '../../client/core/realms.ts';
import type { AssentClient, Worker, WorkflowEngine } from '../../client/index.ts';
import type { MemoryCluster } from '../cluster.ts';
import type { Sender } from '../messages.ts';
import type { TestClientOptions } from '../types.ts';
import { VirtualProcess } from '../virtual-process.ts';
import { never } from '../work.ts';

type Method = (...args: unknown[]) => unknown;

const NO_GID = 'The caller repeats `worker.start`. It gives no gid, so that is another workflow.';

/** The application under test, which can be crashed and then restarts. */
export class Application {
  /** The last error that the client reported without throwing, such as one that stops a run. */
  lastHiddenError: unknown;
  /** Receives notes for the report of the failing fault sequence. */
  report: ((text: string) => void) | undefined;
  readonly #cluster: MemoryCluster;
  readonly #newClient: MemoryCluster['newClient'];
  #process: VirtualProcess;
  readonly #restarts: (() => void)[] = [];
  readonly #onCrash = new Set<() => void>();

  /** From now on the cluster hands out clients whose workers restart after a crash. */
  constructor(cluster: MemoryCluster) {
    this.#cluster = cluster;
    this.#process = new VirtualProcess(cluster);
    this.#newClient = cluster.newClient.bind(cluster);
    cluster.newClient = (options) => this.#client(options);
    cluster.client = this.#client();
  }

  canCrash({ deps, activity }: Sender): boolean {
    return deps === this.#process || activity !== undefined;
  }

  crash({ deps, activity }: Sender): void {
    const { work: activities } = this.#cluster.time;
    // Kill the calling code only if it used the test's own client. The crash of a worker's
    // background run does not kill the function that started it.
    if (deps !== this.#process && activity !== undefined) activities.kill(activity);
    this.#process.crash();
    this.#process = new VirtualProcess(this.#cluster);
    for (const restart of this.#restarts) restart();
    for (const listener of [...this.#onCrash]) listener();
  }

  #client(args: TestClientOptions = {}): AssentClient {
    const onHiddenError = (error: unknown): void => {
      this.lastHiddenError = error;
    };
    const options = { onHiddenError, ...args };
    const client = this.#newClient(options);
    const crashableClient = (): AssentClient => this.#newClient(options, this.#process);
    // Skip the worker's self-test of its callback URL, which would add a second transaction to
    // every test run.
    client.worker = (own) =>
      this.#worker(client, () => crashableClient().worker({ ...own, verifyCallback: false }));
    client.workflows = (own) => this.#engine(() => crashableClient().workflows(own));
    return client;
  }

  /** Workflow handles use `testClient`, which never crashes, so they outlive the worker. */
  #worker(testClient: AssentClient, make: () => Worker): Worker {
    return this.#restartingProxy(make, (current) => ({
      handle: (workflow, gid) => {
        current().handle(workflow, gid);
        return testClient.workflow(workflow, gid);
      },
      start: async (workflow, input, options) => {
        const start = (): Promise<{ readonly gid: string }> =>
          this.#unlessCrashed(current().start(workflow, input, options), () => {
            // The caller has got no response, and tries again.
            if (options?.gid === undefined) this.report?.(NO_GID);
            return start();
          });
        return testClient.workflow(workflow, (await start()).gid);
      },
      signalWithStart: async (workflow, ...args) => {
        const { gid } = await this.#killCallerOnCrash(current().signalWithStart(workflow, ...args));
        return testClient.workflow(workflow, gid);
      },
      startOnCommit: (...args) => this.#renewedHandle(() => current().startOnCommit(...args)),
    }));
  }

  /** Only the start's own handle waits for the start. After a crash, its retry gives a new handle. */
  async #renewedHandle<Handle extends object>(start: () => Promise<Handle>): Promise<Handle> {
    let handle = await this.#killCallerOnCrash(start());
    let owner = this.#process;
    const call = async (method: Method, args: unknown[]): Promise<unknown> => {
      if (owner !== this.#process) {
        handle = await this.#killCallerOnCrash(start());
        owner = this.#process;
      }
      const result = Promise.resolve(method.apply(handle, args));
      return await this.#unlessCrashed(result, () => call(method, args));
    };
    return new Proxy(handle, {
      get: (_first, name) => {
        const member: unknown = Reflect.get(handle, name);
        if (typeof member !== 'function' || name === 'constructor') return member;
        return name === 'watchProgress'
          ? (member as Method).bind(handle)
          : (...args: unknown[]) => call(member as Method, args);
      },
    });
  }

  #engine(makeEmpty: () => WorkflowEngine): WorkflowEngine {
    const registered: Parameters<WorkflowEngine['register']>[] = [];
    const make = (): WorkflowEngine =>
      registered.reduce((engine, args) => engine.register(...args), makeEmpty());
    const proxy: WorkflowEngine = this.#restartingProxy(make, (current) => ({
      register: (...args) => {
        current().register(...args);
        registered.push(args);
        return proxy;
      },
    }));
    return proxy;
  }

  #restartingProxy<T extends object>(make: () => T, special: (current: () => T) => Partial<T>): T {
    let current = make();
    this.#restarts.push(() => {
      current = make();
    });
    const own = special(() => current);
    return new Proxy(current, {
      get: (_first, name) => {
        if (Object.hasOwn(own, name)) return Reflect.get(own, name);
        const member: unknown = Reflect.get(current, name);
        if (typeof member !== 'function' || name === 'constructor') return member;
        return (...args: unknown[]) =>
          this.#killCallerOnCrash((member as Method).apply(current, args));
      },
    });
  }

  #killCallerOnCrash<T>(result: T): T {
    const { work: activities } = this.#cluster.time;
    const caller = activities.current;
    if (!isPromise(result)) return result;
    return this.#unlessCrashed(result, () => {
      if (caller !== undefined) activities.kill(caller);
      return never();
    }) as T;
  }

  #unlessCrashed<T>(promise: Promise<T>, instead: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const crashed = this.#cluster.time.work.bind(() => {
        this.#onCrash.delete(crashed);
        resolve(instead());
      });
      this.#onCrash.add(crashed);
      void promise.then(resolve, reject).finally(() => this.#onCrash.delete(crashed));
    });
  }
}
