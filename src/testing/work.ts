// Tracks whether the application's code is working, so that virtual time can stand still meanwhile.
//
// An activity is a handler, a step, or the function given to `run`. The test kit cannot see when
// code awaits real I/O, such as a database. So an activity counts as working unless it is known to
// wait: for the cluster, for a service, for a virtual timer, or for a child activity.

import { AsyncLocalStorage } from 'node:async_hooks';

const CURRENT = new AsyncLocalStorage<Activity | undefined>();

/** One running handler, workflow step or test function of the application. */
export class Activity {
  readonly work: ActivityTracker;
  /** Names the activity in errors, such as "the handler of POST http://bank/debit". */
  readonly name: string;
  readonly parent: Activity | undefined;
  /** The workflow step whose code the activity runs, if any. */
  step: ActivityOptions['step'];
  waitCount = 0;
  /** The activity's process has crashed, so nothing that it begins has an effect. */
  isKilled = false;
  /** Notifies whoever awaits the activity. */
  onKilled: (() => void) | undefined;

  constructor(work: ActivityTracker, name: string, parent: Activity | undefined) {
    this.work = work;
    this.name = name;
    this.parent = parent;
  }

  get root(): Activity {
    return this.parent?.root ?? this;
  }

  get isDead(): boolean {
    return this.isKilled || this.parent?.isDead === true;
  }
}

export interface ActivityOptions {
  /** The current activity does not wait for this one, and its crash does not kill it. */
  readonly isDetached?: boolean;
  readonly onKilled?: () => void;
  readonly step?:
    | Readonly<Record<'gid' | 'transactionType' | 'branchId' | 'op', string>>
    | undefined;
  /** Whether the activity's process has crashed. */
  readonly hasCrashed?: () => boolean;
}

/** Tracks the running activities. Virtual time stands still while any of them is not waiting. */
export class ActivityTracker {
  readonly #live = new Map<Activity, ActivityOptions>();
  readonly #changed: () => void;
  /** They are called after each crash of a process or an activity. */
  readonly crashListeners = new Set<() => void>();

  constructor(changed: () => void) {
    this.#changed = changed;
  }

  get current(): Activity | undefined {
    const activity = CURRENT.getStore();
    return activity?.work === this ? activity : undefined;
  }

  /** The activities that have neither ended nor crashed. */
  get live(): readonly Activity[] {
    return [...this.#live].flatMap(([activity, { hasCrashed }]) =>
      activity.isDead || hasCrashed?.() === true ? [] : [activity],
    );
  }

  /** Any activity that is working and not waiting, or undefined. */
  get working(): Activity | undefined {
    // Not through `live`, because this is asked before every step of the clock.
    for (const [activity, { hasCrashed }] of this.#live)
      if (activity.waitCount === 0 && !activity.isDead && hasCrashed?.() !== true) return activity;
    return undefined;
  }

  async run<T>(
    name: string,
    work: () => T | PromiseLike<T>,
    options: ActivityOptions = {},
  ): Promise<T> {
    const parent = options.isDetached === true ? undefined : this.current;
    const activity = new Activity(this, name, parent);
    activity.onKilled = options.onKilled;
    activity.step = options.step ?? parent?.step;
    const endWait = parent === undefined ? undefined : this.beginWait();
    this.#live.set(activity, options);
    try {
      return await CURRENT.run(activity, work);
    } finally {
      this.#live.delete(activity);
      endWait?.();
      this.#changed();
    }
  }

  /** The current activity waits, until the returned function is called. */
  beginWait(): () => void {
    let activity = this.current;
    if (activity !== undefined) activity.waitCount += 1;
    this.#changed();
    return () => {
      if (activity !== undefined) activity.waitCount -= 1;
      activity = undefined;
      this.#changed();
    };
  }

  async waitFor<T>(promise: PromiseLike<T>): Promise<T> {
    const endWait = this.beginWait();
    try {
      return await promise;
    } finally {
      endWait();
    }
  }

  /** Ends the handler or the function that `activity` is a part of, as a crash does. */
  kill({ root }: Activity): void {
    root.isKilled = true;
    root.onKilled?.();
    this.announceCrash();
    this.#changed();
  }

  announceCrash(): void {
    for (const listener of this.crashListeners) listener();
  }

  /** Wraps `run`, so that it later executes as part of the activity that is current now. */
  bind<T>(run: () => T): () => T {
    const activity = this.current;
    return () => CURRENT.run(activity, run);
  }

  /**
   * Calls `run` outside any activity. This is for the cluster's own code, which outlives the
   * request that wakes it.
   */
  outside<T>(run: () => T): T {
    return CURRENT.run(undefined, run);
  }
}

/** What a crashed process gets in place of a response. */
export function never(): Promise<never> {
  return new Promise(() => undefined);
}
