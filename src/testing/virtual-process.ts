// The client's dependencies in a test cluster: the virtual clock, and the test's network.

import { randomUUID } from 'node:crypto';
import { type HttpRequest, headersWith } from '../client/coordinator/http-request.ts';
import { type HttpResponse, rawPartsOf } from '../client/coordinator/http-response.ts';
import type { Clock, CodeStep } from '../client/core/clock.ts';
import { isError } from '../client/core/realms.ts';
import type { ClientDeps } from '../client/deps.ts';
import type { Sender } from './messages.ts';
import type { Network } from './network.ts';
import { NO_JITTER } from './node.ts';
import { isPoll } from './polls.ts';
import type { VirtualTime } from './time.ts';
import { never } from './work.ts';

type StepInterceptor = <T>(step: CodeStep, sender: Sender, work: () => Promise<T>) => Promise<T>;

export interface ProcessDeps {
  readonly time: VirtualTime;
  readonly network: Network;
  /**
   * Set during fault exploration (explore/), to intercept each workflow step that runs app code.
   */
  readonly interceptStep: StepInterceptor | undefined;
}

/** One process of the application. After its crash it sends, starts and receives nothing. */
export class VirtualProcess implements ClientDeps {
  readonly hasGrpc = false;
  readonly keepsFunctions = false;
  readonly random = NO_JITTER.next;
  readonly newRunId = randomUUID;
  readonly clock: Clock;
  readonly #deps: ProcessDeps;
  /** The functions that cancel the open waits and timers. */
  readonly #open = new Set<() => void>();
  #hasCrashed = false;

  constructor(deps: ProcessDeps) {
    this.#deps = deps;
    this.clock = {
      nowMs: () => deps.time.nowMs,
      wallMs: () => deps.time.wallMs,
      after: (delayMs, fire, kind) => this.#after(delayMs, fire, kind),
      working: (work, step) => this.#runTracked(work, step),
      detached: (work) => deps.time.work.outside(work),
      transacting: (run) => this.#transacting(run),
    };
  }

  crash(): void {
    this.#hasCrashed = true;
    for (const end of this.#open) end();
    this.#deps.time.work.announceCrash();
  }

  readonly transport = (request: HttpRequest): Promise<HttpResponse> => {
    const { method, url, body, signal, rawBytesMax } = request;
    const sender = this.#sender();
    const { hasCrashed } = sender;
    return new Promise((resolve, reject) => {
      if (hasCrashed()) return;
      signal?.throwIfAborted();
      const sent = {
        from: 'program',
        sender,
        branch: request.branch,
        method,
        url: new URL(url),
        headers: [...headersWith(request.headers)],
        body: body === undefined ? undefined : Buffer.from(body),
      } as const;
      const endWait = isPoll(sent) ? undefined : this.#deps.time.beginWait();
      const end = (): void => {
        this.#open.delete(end);
        signal?.removeEventListener('abort', aborted);
        endWait?.();
      };
      const failed = (error: unknown): void => {
        end();
        if (!hasCrashed()) reject(isError(error) ? error : new Error(String(error)));
      };
      const aborted = (): void => {
        // Only the worker's own abort ends a poll. The poll's timeout is ignored, because any time
        // skip could trigger it.
        const isByWorker = (signal?.reason as Error | undefined)?.name === 'AbortError';
        if (isByWorker || !isPoll(sent)) failed(signal?.reason);
      };
      this.#open.add(end);
      signal?.addEventListener('abort', aborted);
      this.#deps.network.send(sent).then(({ status, headers, body: bytes }) => {
        end();
        if (hasCrashed()) return;
        const raw =
          rawBytesMax === undefined ? undefined : rawPartsOf(headers, bytes.length > rawBytesMax);
        resolve({
          status,
          assentCode: headers['assent-code'],
          outcome: headers['assent-outcome'],
          receipt: headers['assent-barrier'],
          bytes,
          text: bytes.toString(),
          raw,
        });
      }, failed);
    });
  };

  #sender(): Sender {
    const activity = this.#deps.time.work.current;
    return {
      deps: this,
      activity,
      hasCrashed: () => this.#hasCrashed || activity?.isDead === true,
    };
  }

  #after(...[delayMs, fire, kind]: Parameters<Clock['after']>): () => void {
    const { time } = this.#deps;
    const { hasCrashed } = this.#sender();
    if (hasCrashed()) return () => undefined;
    const endWait = kind === undefined || kind === 'poll' ? time.beginWait() : undefined;
    const end = (): void => {
      this.#open.delete(end);
      cancel();
      endWait?.();
    };
    const due = time.work.bind(() => {
      end();
      if (!hasCrashed()) fire();
    });
    const cancel = time.after(delayMs, due, kind === undefined || kind === 'heartbeat');
    this.#open.add(end);
    return end;
  }

  async #transacting<T>(run: (crashed: Promise<never>) => Promise<T>): Promise<T> {
    const { crashListeners } = this.#deps.time.work;
    const { hasCrashed } = this.#sender();
    let listener = (): void => undefined;
    const crashed = new Promise<never>((_, reject) => {
      listener = () => {
        if (hasCrashed()) reject(new Error('the test has crashed the program'));
      };
    });
    crashed.catch(() => undefined);
    crashListeners.add(listener);
    try {
      return await run(crashed);
    } finally {
      crashListeners.delete(listener);
      if (hasCrashed()) await never();
    }
  }

  #runTracked<T>(work: () => Promise<T>, step: CodeStep | undefined): Promise<T> {
    const { time, interceptStep } = this.#deps;
    const sender = this.#sender();
    const { hasCrashed } = sender;
    if (hasCrashed()) return never();
    const name = step === undefined ? 'the function of a transaction' : `step ${step.branchId}`;
    const branchRef = step && {
      gid: step.gid,
      transactionType: 'workflow',
      branchId: step.branchId,
      op: step.op,
    };
    const run = (): Promise<T> => time.work.run(name, work, { hasCrashed, step: branchRef });
    if (step === undefined || interceptStep === undefined) return run();
    return time.work.waitFor(interceptStep(step, sender, time.work.bind(run)));
  }
}
