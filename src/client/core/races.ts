// Notices a value that reaches a race which is already decided, and is so dropped. `Promise.race`,
// `Promise.any` and a hand-written race all pass one promise's resolving functions to the `then` of
// each input, so a second call of those functions is such a value.

type Handler = ((value: unknown) => unknown) | null | undefined;

/** The functions of `new Promise` and of the combinators are native, and have no name. */
function isResolvingFunction(handler: Handler): handler is NonNullable<Handler> {
  return (
    typeof handler === 'function' &&
    handler.name === '' &&
    Function.prototype.toString.call(handler).endsWith('{ [native code] }')
  );
}

/** Watches the promises of one scope (promise-scope.ts). */
export class RaceWatcher {
  readonly #called = new WeakSet<object>();
  readonly #listenerCounts = new WeakMap<object, number>();
  readonly #droppedCounts = new WeakMap<object, number>();
  readonly #then: PropertyDescriptor;
  /** False on a runtime without promise hooks, where nothing is counted. */
  isWatching = false;

  /** `onDropped` gets the input of the race, and its value. */
  constructor(onDropped: (input: object, value: unknown) => void) {
    const [called, droppedCounts] = [this.#called, this.#droppedCounts];
    function then(this: Promise<unknown>, resolve: Handler, reject: Handler): Promise<unknown> {
      const inherited = Object.getPrototypeOf(this) as Promise<unknown>;
      if (!isResolvingFunction(resolve)) return inherited.then.call(this, resolve, reject);
      const fulfilled = (value: unknown): unknown => {
        if (called.has(resolve) || (reject && called.has(reject))) {
          droppedCounts.set(this, (droppedCounts.get(this) ?? 0) + 1);
          onDropped(this, value);
        }
        called.add(resolve);
        return resolve(value);
      };
      const rejected =
        reject &&
        ((error: unknown): unknown => {
          called.add(reject);
          return reject(error);
        });
      return inherited.then.call(this, fulfilled, rejected);
    }
    this.#then = { value: then, writable: true, configurable: true };
  }

  /** `parent` is the promise that the new one is chained to, by `then` or `await`. */
  watch(promise: object, parent: object | undefined): void {
    this.isWatching = true;
    Reflect.defineProperty(promise, 'then', this.#then);
    if (parent !== undefined) this.#listenerCounts.set(parent, this.listenerCount(parent) + 1);
  }

  listenerCount(promise: object): number {
    return this.#listenerCounts.get(promise) ?? 0;
  }

  /** How many of the promise's listeners were decided races. */
  droppedCount(promise: object): number {
    return this.#droppedCounts.get(promise) ?? 0;
  }
}
