// Keeps a workflow's rejected promises from crashing the process. An async helper's promise may be
// rejected long before the workflow awaits it, and Node exits on an unhandled rejection.
//
// A listener for `unhandledRejection` cannot prevent that: the application's own listeners would
// still run. So V8's promise hooks give each promise of the workflow a handler as it is created.
// They are installed only while a scope is open, and leave all other promises as they are.

import v8 from 'node:v8';
import type { RaceWatcher } from './races.ts';

const scopes = new WeakMap<object, PromiseScope>();
const handled = new WeakSet<object>();
/** The scope whose code is running. */
let current: PromiseScope | undefined;
let openCount = 0;
let removeHooks: (() => void) | undefined;
let isAdopting = false;
/** The promise that is getting a handler. Its next child is that handler's promise. */
let lastHandled: WeakKey | undefined;

/**
 * Detects that a promise gets a handler: `await`, `then` and the combinators all read its
 * `constructor`, and leave no other trace.
 */
const CONSTRUCTOR_TRAP: PropertyDescriptor = {
  configurable: true,
  get(this: object): unknown {
    // `#adopt` is adding its own handler, which must not count. Returning undefined also makes
    // `then` create a plain promise, instead of running a subclass's constructor.
    if (isAdopting) return undefined;
    handled.add(this);
    // eslint-disable-next-line @typescript-eslint/no-this-alias -- `#adopt` reads it.
    lastHandled = this;
    return (Object.getPrototypeOf(this) as object).constructor;
  },
  set(this: object, value: unknown): void {
    // The promise's handlers can no longer be observed.
    handled.add(this);
    const property = { value, writable: true, enumerable: true, configurable: true };
    Reflect.defineProperty(this, 'constructor', property);
  },
};

/**
 * Returns undefined on a runtime that only imitates Node. Workflows run there, but without this
 * protection.
 */
function install(hooks: v8.HookCallbacks): (() => void) | undefined {
  try {
    return v8.promiseHooks.createHook(hooks) as () => void;
  } catch {
    return undefined;
  }
}

/** Runs code whose promises belong to the application, even if a workflow calls it. */
export function unscoped<T>(code: () => T): T {
  const outer = current;
  current = undefined;
  try {
    return code();
  } finally {
    current = outer;
  }
}

/** Tracks the promises that a workflow creates, so that their rejections cannot crash Node. */
export class PromiseScope {
  /** For each error, the last promise that it has propagated to. */
  readonly #rejections = new Map<unknown, object>();
  /** The most recently created promise, if it is chained to a parent promise. */
  #newestChild: object | undefined;
  #state: 'new' | 'open' | 'closed' = 'new';
  readonly #onLateError: ((error: unknown) => void) | undefined;
  readonly #races: RaceWatcher | undefined;

  /** `onLateError` gets the unhandled rejections that come after `close`. */
  constructor(onLateError?: (error: unknown) => void, races?: RaceWatcher) {
    this.#onLateError = onLateError;
    this.#races = races;
  }

  /** The promises that `code` creates belong to this scope, and so do those of their continuations. */
  run<T>(code: () => T): T {
    if (this.#state === 'new') this.#open();
    const outer = current;
    // eslint-disable-next-line @typescript-eslint/no-this-alias -- The hooks read it.
    current = this;
    try {
      return code();
    } finally {
      current = outer;
    }
  }

  /** The errors that have ended in a promise which nothing has awaited so far, the earliest first. */
  unhandled(): readonly unknown[] {
    return [...this.#rejections].flatMap(([error, promise]) =>
      handled.has(promise) ? [] : [error],
    );
  }

  /** Closes the scope. Its promises keep their handlers. */
  close(): void {
    if (this.#state === 'open' && --openCount === 0) {
      removeHooks?.();
      current = undefined;
    }
    this.#state = 'closed';
  }

  #open(): void {
    this.#state = 'open';
    if (++openCount > 1) return;
    removeHooks = install({
      init(promise, parent) {
        if (current !== undefined) current.#adopt(promise, parent);
      },
      before(promise) {
        current = scopes.get(promise);
      },
      after() {
        current = undefined;
      },
    });
  }

  #noteRejection(error: unknown, promise: object): void {
    this.#rejections.set(error, promise);
    if (this.#state !== 'closed') return;
    // By the next tick, the error has propagated as far as it will.
    process.nextTick(() => {
      if (this.#rejections.get(error) !== promise) return;
      this.#rejections.delete(error);
      if (!handled.has(promise)) this.#onLateError?.(error);
    });
  }

  #adopt(promise: Promise<unknown>, parent: object | undefined): void {
    if (this.#state !== 'open') return;
    // `await` wraps a thenable, such as a step, in a new promise, and chains to that without
    // reading `constructor`. So the trap misses it, and it is marked as handled here.
    if (parent !== undefined && parent === this.#newestChild) handled.add(parent);
    this.#newestChild = parent === undefined ? undefined : promise;
    const outer = current;
    current = undefined;
    isAdopting = true;
    scopes.set(promise, this);
    try {
      Reflect.defineProperty(promise, 'constructor', CONSTRUCTOR_TRAP);
      this.#races?.watch(promise, parent === lastHandled ? parent : undefined);
      lastHandled = undefined;
      void Promise.prototype.then.call(promise, undefined, (error: unknown) => {
        this.#noteRejection(error, promise);
      });
    } catch {
      // The application may have replaced `Promise`, and an error in a hook would end the process.
    } finally {
      isAdopting = false;
      current = outer;
    }
  }
}

/** Resolves when the microtask queue is empty: a tick queued by a microtask runs only then. */
export function drainMicrotasks(): Promise<void> {
  return new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
}
