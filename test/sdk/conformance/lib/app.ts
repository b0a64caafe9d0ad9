// A program under test, behind a gateway whose address outlasts deploys and crashes.

import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import type { CommandResponse, Commands, Definition, Deployment, Problem } from '../language.ts';
import { exchange, type Listener, listen, post } from './http.ts';
import type { Service } from './service.ts';
import { BeyondTierError } from './tiers.ts';
import type { Sdk } from './world.ts';

export type Route =
  | 'callback'
  | 'plain'
  | 'checked'
  | 'result'
  | 'call'
  | 'remember'
  | 'undo'
  | 'fallback'
  | 'send-on-commit'
  | 'check-back';
export interface Settings extends Omit<Deployment, 'callback' | 'workflows'> {
  /** A worker with a queue also has its callback. */
  readonly keepsCallback?: boolean;
}

const OF_WORKERS: readonly (keyof Commands)[] = ['shutdown', 'verify', 'replay'];

export class App {
  /** Where commands and calls go. After a change, deploy again. */
  service: Service;
  settings: Settings;
  /** The gateway responds with 503. Commands still work. */
  isUnreachable = false;
  readonly #id = randomUUID();
  /** For a thin SDK: the service that runs the workflows. */
  readonly #worker: Service | undefined;
  /** For a queue-only SDK: the service that operates its schedules. */
  readonly #operator: Service | undefined;
  #workflows: readonly Definition[] = [];
  #gateway!: Listener;

  private constructor(service: Service, settings: Settings, { tier, worker }: Partial<Sdk>) {
    this.service = service;
    this.settings = settings;
    this.#worker = tier === 'thin' ? worker : undefined;
    this.#operator = tier === 'queue-only' ? worker : undefined;
  }

  static async create(service: Service, settings: Settings, sdk: Partial<Sdk> = {}): Promise<App> {
    const app = new App(service, settings, sdk);
    app.#gateway = await listen(async (request) => {
      const isCallback = request.target.startsWith(app.path('callback'));
      const target = (isCallback ? app.#worker : undefined) ?? app.service;
      return app.isUnreachable || target.hasEnded
        ? { status: 503 }
        : exchange(target.origin, request);
    });
    return app;
  }

  get origin(): string {
    return this.#gateway.origin;
  }

  /** How a client names the worker of an app that has no queue in its settings. */
  get address(): { readonly queue: string } | { readonly callback: string } {
    return this.#operator ? { queue: `app-${this.#id}` } : { callback: this.url('callback') };
  }

  path(route: Route): string {
    return `/apps/${this.#id}/${route}`;
  }

  url(route: Route): string {
    if (this.#operator && route === 'callback') throw new BeyondTierError('callbacks');
    return this.origin + this.path(route);
  }

  /** A new worker, which knows nothing of the runs of the last. Default: with the same workflows. */
  async deploy(workflows = this.#workflows): Promise<void> {
    this.#workflows = workflows;
    const given = { ...(this.#operator && workflows.length > 0 && this.address), ...this.settings };
    const { keepsCallback = !this.#operator && given.queue === undefined, ...settings } = given;
    const callback = keepsCallback ? { callback: this.url('callback') } : {};
    await this.do('deploy', { ...settings, ...callback, workflows });
  }

  async try<Name extends keyof Commands>(
    name: Name,
    given: Commands[Name],
    service = this.service,
  ): Promise<CommandResponse> {
    const worker = this.#worker;
    if (this.#operator && name === 'verify') throw new BeyondTierError('callbacks');
    if (this.#operator && name === 'operateSchedule') return this.#operate(this.#operator, given);
    if (worker === undefined) return this.#send(service, name, given);
    if (OF_WORKERS.includes(name) || ('viaWorker' in given && given.viaWorker))
      return this.#send(worker, name, given);
    if (name === 'deploy' || name === 'close') {
      const response = await this.#send(worker, name, given);
      if (response.problem !== undefined) return response;
    }
    const isStart = name === 'start' || name === 'workflowOnCommit';
    const defaults = isStart && !('queue' in given) ? { callback: this.url('callback') } : {};
    return this.#send(service, name, { ...defaults, ...given });
  }

  /** Expects a success, and returns its value. */
  async do<Name extends keyof Commands>(name: Name, given: Commands[Name]): Promise<unknown> {
    const { value = null, problem } = await this.try(name, given);
    expect(problem, `the problem of ${name}`).toBeUndefined();
    return value;
  }

  /** Expects an error. */
  async problem<Name extends keyof Commands>(name: Name, given: Commands[Name]): Promise<Problem> {
    const response = await this.try(name, given);
    expect(response, `the response to ${name}`).toHaveProperty('problem');
    return response.problem!;
  }

  close(): void {
    this.#gateway.close();
  }

  async #operate(operator: Service, given: object): Promise<CommandResponse> {
    const { endpoints, handlerUrl } = this.settings;
    const callback = this.origin + this.path('callback');
    await this.#send(operator, 'deploy', { endpoints, handlerUrl, callback, workflows: [] });
    return this.#send(operator, 'operateSchedule', given);
  }

  async #send(service: Service, name: keyof Commands, given: object): Promise<CommandResponse> {
    const { status, body } = await post(service.origin, `/commands/${this.#id}/${name}`, given);
    if (status !== 200)
      throw new Error(`the test service responded to ${name} with ${status}: ${body}`);
    return JSON.parse(body) as CommandResponse;
  }
}
