// The effective settings: the node's startup settings, overridden by the cluster's.

import { type Config, SETTINGS } from './schema.ts';
import { parseSetting } from './values.ts';

/** The node's startup settings (`started`), and those with the cluster's overrides (`current`). */
export class LiveSettings {
  readonly started: Config;
  readonly #listeners: ((config: Config) => void)[] = [];
  #current: Config;

  constructor(started: Config) {
    this.started = started;
    this.#current = started;
  }

  get current(): Config {
    return this.#current;
  }

  /** `listener` is called at once, and after every change. */
  follow(listener: (config: Config) => void): void {
    this.#listeners.push(listener);
    listener(this.#current);
  }

  /** Returns a cheap getter for the result of `make` on the current settings. */
  derive<T>(make: (config: Config) => T): () => T {
    let derived = make(this.#current);
    this.#listeners.push((config) => {
      derived = make(config);
    });
    return () => derived;
  }

  /** Like `derive`, for components that read an object on each use: its fields are kept current. */
  track<T extends object>(make: (config: Config) => T): T {
    const derived = make(this.#current);
    this.#listeners.push((config) => Object.assign(derived, make(config)));
    return derived;
  }

  /** Applies the cluster's current overrides, given by setting path. */
  adopt(values: Readonly<Record<string, unknown>>): void {
    this.#current = this.with(values);
    for (const listener of this.#listeners) listener(this.#current);
  }

  /**
   * The settings that `adopt` would produce. A value that only a newer version understands is
   * omitted.
   */
  with(values: Readonly<Record<string, unknown>>): Config {
    const sections: Record<string, object> = { ...this.started };
    for (const [path, value] of Object.entries(values)) {
      const setting = SETTINGS.get(path);
      const parsed = setting?.isLive === true ? parseSetting(value, setting) : undefined;
      if (parsed?.ok !== true) continue;
      const [section = '', key = ''] = path.split('.');
      sections[section] = { ...sections[section], [key]: parsed.value };
    }
    return sections as Config;
  }
}
