// One workflow, seen through the handle of an SDK.

import { expect } from 'vitest';
import type { CommandResponse, Commands, Problem, Status } from '../language.ts';
import type { App } from './app.ts';
import type { Stage } from './stage.ts';

type SignalOptions = Pick<Commands['signal'], 'key' | 'id' | 'viaWorker'>;

export class Handle {
  readonly app: App;
  readonly address: { readonly workflow: string; readonly gid: string };
  readonly #stage: Stage;

  constructor(stage: Stage, app: App, address: Handle['address']) {
    this.#stage = stage;
    this.app = app;
    this.address = address;
  }

  async signal(signal = 'go', data: unknown = 'now', options: SignalOptions = {}): Promise<void> {
    await this.app.do('signal', { ...this.address, signal, data, ...options });
  }

  trySignal(signal: string, data: unknown): Promise<CommandResponse> {
    return this.app.try('signal', { ...this.address, signal, data });
  }

  cancel(reason = 'no longer wanted'): Promise<unknown> {
    return this.app.do('cancel', { ...this.address, reason });
  }

  async status(): Promise<Status> {
    return (await this.app.do('status', this.address)) as Status;
  }

  result(): Promise<unknown> {
    return this.app.do('result', this.address);
  }

  /** As `result`, for a workflow that has no error on its way. It fails at once if there is one. */
  async smoothResult(): Promise<unknown> {
    await this.#stage.until(async () => {
      const { status, error } = await this.status();
      if (error !== '') expect.fail(`the workflow is stuck: ${error}`);
      return status === 'succeed' || status === 'failed' ? status : undefined;
    });
    return this.result();
  }

  async failure(): Promise<Problem> {
    const problem = await this.app.problem('result', this.address);
    expect(problem).toMatchObject({ kind: 'workflowFailed' });
    return problem;
  }

  /** Resolves when it waits for the signal or the timer of this name, or with '' for any. */
  async waiting(name = 'go'): Promise<void> {
    await this.until(
      `waits for ${name}`,
      ({ waitingFor }) => /signal|sleep/.test(waitingFor) && waitingFor.endsWith(name),
    );
  }

  /** Resolves when it is stuck with such an error. */
  stuck(error: RegExp): Promise<Status> {
    return this.until(`is stuck with ${String(error)}`, (status) => error.test(status.error));
  }

  /** Fails as soon as the workflow has ended. */
  until(what: string, holds: (status: Status) => boolean): Promise<Status> {
    return this.#stage.until(async () => {
      const status = await this.status();
      expect(['running', 'aborting'], `the status before the workflow ${what}`).toContain(
        status.status,
      );
      return holds(status) ? status : undefined;
    });
  }

  /** Waits until it waits for `name`, and replaces its worker, so that a replay must follow. */
  async evict(name = 'go'): Promise<void> {
    await this.waiting(name);
    await this.app.deploy();
  }
}
