// What one case has to itself. Everything that it starts here ends with it.

import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type {
  CallStatement,
  CodeStatement,
  Definition,
  SagaStep,
  Statement,
  TccBranch,
} from '../language.ts';
import { App, type Settings } from './app.ts';
import { Handle } from './handle.ts';
import { exchange, listen, type RESET, type Reply, type Request, type Response } from './http.ts';
import { DevNode } from './node.ts';
import { Participants } from './participants.ts';
import { Service } from './service.ts';
import { BeyondTierError, type Tier } from './tiers.ts';
import type { Sdk, World } from './world.ts';

export type Case = (stage: Stage) => Promise<void>;
export type Cases = Readonly<Record<string, Case>>;

/** `forward` sends the request to the node. */
export type Interference = (
  request: Request,
  forward: () => Promise<Response>,
) => Promise<Reply | typeof RESET>;

/** Only for a case that hangs. */
export const CASE_TIMEOUT_MS = Number(process.env['CONFORMANCE_PATIENCE_MS'] ?? 120_000);
const POLL_MS = 40;
const HURRY_MS = 250;
/** No attempt times out unless its case says so, and a retry comes at once. */
const ATTEMPTS = { timeoutMs: 10 * 60_000, retry: { initialMs: 10 } };

export const GO = { do: 'wait', name: 'go', signal: 'go' } as const satisfies Statement;
export const FAIL: Statement = { do: 'fail', message: 'out of stock' };
export const COMMIT: Statement = { do: 'commit' };

export function variable(name: string): unknown {
  return { $: name };
}

export function returns(...names: readonly string[]): Statement {
  return { do: 'return', value: names.length === 1 ? variable(names[0]!) : names.map(variable) };
}

/** It has the signal `go`. */
export function workflow(body: readonly Statement[], more: Partial<Definition> = {}): Definition {
  return { name: 'main', body, ...more, signals: { go: {}, ...more.signals } };
}

export class Stage {
  readonly gid = `case-${randomUUID()}`;
  readonly world: World;
  readonly sdk: Sdk;
  readonly services: Participants;
  node: DevNode;
  readonly #processes: Service[] = [];
  readonly #cleanups: (() => unknown)[] = [];
  #isOver = false;

  private constructor(world: World, sdk: Sdk, node: DevNode, services: Participants) {
    this.world = world;
    this.sdk = sdk;
    this.node = node;
    this.services = services;
    this.defer(() => services.close());
  }

  static async play(world: World, sdk: Sdk, run: Case): Promise<void> {
    const stage = new Stage(world, sdk, await world.node(), await Participants.start());
    let timer: NodeJS.Timeout | undefined;
    const hung = new Promise<never>((_resolve, reject) => {
      timer = setTimeout(
        () => reject(new Error(`the case has not ended in ${CASE_TIMEOUT_MS} ms`)),
        CASE_TIMEOUT_MS,
      );
    });
    try {
      await Promise.race([run(stage), hung]);
    } catch (error) {
      if (error instanceof Error && !(error instanceof BeyondTierError))
        error.message += await stage.#evidence();
      throw error;
    } finally {
      clearTimeout(timer);
      stage.#isOver = true;
      for (const cleanup of stage.#cleanups.toReversed()) await cleanup();
    }
  }

  /** Plays a case from its start, on a stage of its own. */
  playAs(tier: Tier, run: Case): Promise<void> {
    return Stage.play(this.world, { ...this.sdk, tier }, run);
  }

  defer(cleanup: () => unknown): void {
    if (this.#isOver) void cleanup();
    else this.#cleanups.push(cleanup);
  }

  // ---- Steps, whose services have their names.

  /** Its compensation is `undo-NAME`. */
  call(name: string, more: Partial<CallStatement> = {}): CallStatement {
    return this.bareCall(name, { compensate: { url: this.services.url(`undo-${name}`) }, ...more });
  }

  /** It has no compensation. */
  bareCall(name: string, more: Partial<CallStatement> = {}): CallStatement {
    return { do: 'call', name, url: this.services.url(name), payload: {}, ...ATTEMPTS, ...more };
  }

  /** Its compensation is the code `undo-NAME`. */
  code(name: string, more: Partial<CodeStatement> = {}): CodeStatement {
    const compensate = { url: this.services.url(`undo-${name}`), isCode: true };
    return this.codeWithoutCompensation(name, { compensate, ...more });
  }

  codeWithoutCompensation(name: string, more: Partial<CodeStatement> = {}): CodeStatement {
    return { do: 'code', name, url: this.services.url(name), ...ATTEMPTS, ...more };
  }

  sagaStep(name: string, more: Partial<SagaStep> = {}): SagaStep {
    return {
      action: this.services.url(name),
      compensate: this.services.url(`undo-${name}`),
      payload: { for: name },
      ...more,
    };
  }

  tccBranch(name: string): TccBranch {
    const url = (op: string): string => this.services.url(`${op}-${name}`);
    return {
      try: url('try'),
      confirm: url('confirm'),
      cancel: url('cancel'),
      payload: { for: name },
    };
  }

  // ---- Programs

  /** Its handlers run the code `handler`. */
  async app(
    workflows: readonly Definition[] = [],
    settings: Partial<Settings> = {},
    service = this.sdk.service,
  ): Promise<App> {
    const app = await App.create(
      service,
      { endpoints: [this.node.origin], handlerUrl: this.services.url('handler'), ...settings },
      service === this.sdk.service || this.#processes.includes(service) ? this.sdk : {},
    );
    this.defer(() => {
      app.close();
      // Not awaited: after a failure, its attempts may never end.
      if (!this.#processes.includes(app.service)) app.try('close', {}).catch(() => undefined);
    });
    await app.deploy(workflows);
    return app;
  }

  /** Deploys `main` with the other workflows, and starts it. */
  async run(
    main: Definition | readonly Statement[],
    ...others: readonly Definition[]
  ): Promise<Handle> {
    return this.start(await this.app(['name' in main ? main : workflow(main), ...others]));
  }

  async start(app: App, input: unknown = 1, gid = this.gid): Promise<Handle> {
    const handle = this.handle(app, gid);
    await app.do('start', { ...handle.address, input });
    return handle;
  }

  handle(app: App, gid = this.gid, name = 'main'): Handle {
    return new Handle(this, app, { workflow: name, gid });
  }

  /** A process that the case may kill. */
  async process(): Promise<Service> {
    const service = await Service.start(this.sdk.command);
    this.#processes.push(service);
    this.defer(() => service.kill());
    return service;
  }

  // ---- The cluster

  /** Replaces `node` with one of its own, whose time the case may skip. */
  skipsTime(): Promise<void> {
    return this.#ownNode('--time-skipping');
  }

  /** Replaces `node` with one of its own, which records traces. */
  async traces(): Promise<void> {
    const collector = await listen(() => Promise.resolve({}));
    this.defer(() => collector.close());
    await this.#ownNode(`--tracing.endpoint=${collector.origin}/v1/traces`);
  }

  /** Replaces `node` with one of its own, which checks back as early as a node can. */
  hurries(): Promise<void> {
    return this.#ownNode('--transactions.timeoutToFailMs=10000');
  }

  async #ownNode(flag: string): Promise<void> {
    const node = await DevNode.start(this.world.folder, [flag]);
    this.defer(() => node.stop());
    this.node = node;
  }

  /** An endpoint in front of the node. */
  async proxy(interfere: Interference): Promise<string> {
    const proxy = await listen((request) =>
      interfere(request, () => exchange(this.node.origin, request)),
    );
    this.defer(() => proxy.close());
    return proxy.origin;
  }

  /** The transaction's final status, as the node has it. */
  end(gid = this.gid): Promise<string> {
    return this.until(async () => {
      const status = (await this.node.query(gid))?.status;
      return status === 'succeed' || status === 'failed' ? status : undefined;
    });
  }

  /** Skips the transaction's backoffs, as an operator would, until `work` has ended. */
  async hurrying<Value>(work: Promise<Value>, gid = this.gid): Promise<Value> {
    const ended = work.then(
      () => true,
      () => true,
    );
    do await this.node.repair(gid, 'retry');
    while (!this.#isOver && !(await Promise.race([ended, pause(HURRY_MS, false)])));
    return work;
  }

  async until<Value>(probe: () => Promise<Value | undefined>): Promise<Value> {
    while (!this.#isOver) {
      const value = await probe();
      if (value !== undefined) return value;
      await pause(POLL_MS);
    }
    throw new Error('the case is over');
  }

  async #evidence(): Promise<string> {
    const { service } = this.sdk;
    const shared = service.hasEnded
      ? service.log
      : service.log.filter((line) => line.includes(this.gid));
    const ofWorker = this.sdk.worker?.log.filter((line) => line.includes(this.gid)) ?? [];
    const lines = [...shared, ...ofWorker, ...this.#processes.flatMap(({ log }) => log)].slice(-30);
    const target = `/api/dtmsvr/queryWorkflow?gid=${this.gid}`;
    const view = await exchange(this.node.origin, { method: 'GET', target }).then(
      ({ body }) => body.slice(0, 1_000),
      String,
    );
    return [
      `\nworkflow: ${view}`,
      `calls: ${this.services.trace.slice(0, 100).join(' ')}`,
      ...lines,
    ].join('\n');
  }
}
