// Observable values outside React, to which components can subscribe.

import { useSyncExternalStore } from 'react';

export interface Store<T> {
  readonly get: () => T;
  readonly set: (value: T) => void;
  readonly subscribe: (listener: () => void) => () => void;
}

export function createStore<T>(first: T): Store<T> {
  let current = first;
  const listeners = new Set<() => void>();
  return {
    get: () => current,
    set: (value) => {
      if (value === current) return;
      current = value;
      for (const listener of listeners) listener();
    },
    subscribe: (listener) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
}

export function useStore<T>(store: Store<T>): T {
  return useSyncExternalStore(store.subscribe, store.get);
}

/** A preference that is persisted in the browser. */
export function preference<T extends string>(
  name: string,
  choices: readonly T[],
  defaultValue: T,
): Store<T> {
  const key = `assent.${name}`;
  const store = createStore(defaultValue);
  ifAllowed(() =>
    store.set(choices.find((one) => one === localStorage.getItem(key)) ?? defaultValue),
  );
  store.subscribe(() => ifAllowed(() => localStorage.setItem(key, store.get())));
  return store;
}

function ifAllowed(access: () => void): void {
  try {
    access();
  } catch {
    // A browser may forbid storage. The choice then lasts as long as the page.
  }
}
