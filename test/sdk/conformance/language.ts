// What the suite and a test service send each other. README.md says how a service is run.

/** JSON, in which `{ "$": "name" }` or `{ "$": "name.field" }` stands for a variable. A missing one is null. */
export type Expression = unknown;

type Texts = Readonly<Record<string, string>>;

// ---- Code: of a step, a compensation, a cleanup, a handler or a local transaction.

/** Code POSTs this to its URL, with its branch in the query. It drops the request when it is cancelled. */
export interface CodeReport {
  /** A step's `argument`, a handler's payload, or the result that a compensation gets. */
  readonly argument: unknown;
  readonly attempt?: number;
  /** Only of a step with `idempotency` or `usesKey`, and of its compensation. */
  readonly idempotencyKey?: string;
  /** Only of a cleanup that has learnt that no effect remains. */
  readonly isAllUndone?: true;
}

/** The response, which the code obeys. Without a field it returns null. */
export interface Instruction {
  readonly return?: unknown;
  /** A business failure with this message. */
  readonly fail?: string;
  readonly ongoing?: string;
  /** Any other error. */
  readonly throw?: string;
  /** It returns a value that JSON cannot represent. */
  readonly unrecordable?: boolean;
}

// ---- Workflows

/** Its input and the results of its calls are `Checked`. */
export interface Definition {
  readonly name: string;
  /** The variable `input` has the input. Without a `return`, the result is null. */
  readonly body: readonly Statement[];
  /** `isText`: only strings are valid. */
  readonly signals?: Readonly<Record<string, { repeatable?: boolean; isText?: boolean }>>;
  readonly timeoutMs?: number;
  /** A timeout or exhausted attempts end it even after a pivot. Otherwise it ends all or nothing. */
  readonly onTimeout?: 'cancel';
  readonly retryIntervalMs?: number;
  readonly headers?: Texts;
  readonly changedSteps?: readonly string[];
  readonly restartable?: true;
}

/** A value with this field is valid only before that time, in milliseconds. Any other is valid. */
export interface Checked {
  readonly validUntil?: number;
}

interface Awaited {
  /** Its result becomes the variable of this name. */
  readonly name: string;
  /** A business failure is caught, and the variable is its `Problem`. */
  readonly catch?: boolean;
}

interface Started extends Awaited {
  /** The function goes on at once, and may `await` or `select` it later. */
  readonly async?: boolean;
}

/** A step without `compensate`, `pivot` or `readOnly` declares that it needs no compensation. */
interface Attempted extends Started {
  readonly url: string;
  readonly retry?: { readonly maxAttempts?: number; readonly initialMs?: number };
  readonly optional?: boolean;
  readonly timeoutMs?: number;
  readonly pivot?: true;
  /** The pivot's service or code uses a barrier. */
  readonly barrier?: true;
  readonly readOnly?: true;
  readonly idempotency?: {
    readonly header?: string;
    readonly lifetimeMs?: number;
    readonly lookup?: { readonly url: string; readonly result: `/${string}` };
  };
}

export type Refusal =
  | number
  | { readonly status: number; readonly path: `/${string}`; readonly values: readonly string[] };

export interface FieldRule {
  readonly path: `/${string}`;
  readonly success: readonly string[];
  readonly failure: readonly string[];
  readonly ongoing?: readonly string[];
}

export interface Follow {
  readonly id: `/${string}`;
  readonly url?: string;
  readonly cancelUrl?: string;
  readonly webhooks?: string;
}

/** The SDK's preset of this name at this base URL. */
export interface PresetAt {
  readonly provider: 'stripe' | 'adyen' | 'paypal' | 'square';
  readonly url: string;
}

/** An operation of a preset, by its name in presets.json. Its result is the `status` of the response, or null. */
export interface PresetStatement extends Started, PresetAt {
  readonly do: 'preset';
  readonly operation: string;
  readonly id?: Expression;
  readonly payload: Expression;
  readonly acceptPending?: true;
}

export interface CallStatement extends Attempted {
  readonly do: 'call';
  readonly payload?: Expression;
  /** Whether the response is recorded and returned. */
  readonly result?: boolean;
  /** The result is not `Checked`, and has no type of the service's own. */
  readonly unchecked?: true;
  readonly method?: 'PUT';
  readonly headers?: Texts;
  readonly encoding?: 'form';
  readonly refusedBy?: readonly Refusal[];
  /** Without it, a call with `idempotency` declares any 2xx a success, and so does its compensation. */
  readonly field?: FieldRule;
  /** It declares no success at all. */
  readonly unproven?: true;
  readonly follow?: Follow;
  readonly trustAnyPage?: boolean;
  readonly requireReceipt?: true;
  readonly compensate?: {
    readonly url: string;
    readonly payload?: Expression;
    readonly inputs?: Readonly<Record<string, `/${string}`>>;
    readonly alreadyUndone?: readonly Refusal[];
    readonly field?: FieldRule;
    readonly follow?: Follow;
  };
}

/** A call by the cluster, or code. */
export interface Undo {
  readonly url: string;
  readonly isCode?: boolean;
  readonly payload?: Expression;
}

export interface CodeStatement extends Attempted {
  readonly do: 'code';
  readonly argument?: Expression;
  readonly compensate?: Undo;
  /** It and its compensation report their keys, and it names no provider. */
  readonly usesKey?: true;
}

export interface ChildStatement extends Started {
  readonly do: 'child';
  /** With `queue` or `callback`, it is not among this app's workflows. */
  readonly workflow: string;
  readonly input?: Expression;
  readonly gid?: string;
  readonly queue?: string;
  readonly callback?: string;
  readonly optional?: boolean;
}

export type Step =
  | CallStatement
  | PresetStatement
  | CodeStatement
  | ChildStatement
  /** With `after`, it sleeps until `ms` after that time, which a `now` has given. */
  | (Started & { readonly do: 'sleep'; readonly ms: number; readonly after?: Expression })
  /** The result is the signal's data, or the text `timed out`. `name` only names the variable. */
  | (Started & {
      readonly do: 'wait';
      readonly signal: string;
      readonly key?: string;
      readonly timeoutMs?: number;
      /** The function lets the SDK's error of that timeout escape. */
      readonly failsOnTimeout?: true;
    })
  /** The result lists the data of the queued signals. */
  | (Awaited & { readonly do: 'closeSignal'; readonly signal: string })
  | (Awaited & {
      readonly do: 'fanOut';
      readonly workflow: string;
      readonly items: readonly unknown[];
      readonly concurrency: number;
      /** Each result is `{ value }`, or `{ problem }` for a failed item. */
      readonly independent?: true;
      /** Each item is an object, and its child gets this field as a label. */
      readonly label?: string;
    });

interface Branches {
  readonly yes?: readonly Statement[];
  readonly no?: readonly Statement[];
}

export type Statement =
  | Step
  | (Awaited & { readonly do: 'await' })
  /** The variable gets the name of the first to end. */
  | { readonly do: 'select'; readonly name: string; readonly of: readonly string[] }
  /** The results of these calls with `result`, or the first error. */
  | (Awaited & { readonly do: 'all'; readonly of: readonly string[] })
  /** In Go, `finally` is deferred. */
  | {
      readonly do: 'try';
      readonly body: readonly Statement[];
      readonly finally: readonly Statement[];
    }
  /** `now` is in whole milliseconds. */
  | { readonly do: 'now'; readonly name: string }
  | { readonly do: 'random'; readonly name: string }
  /** The time of the occurrence in milliseconds, or null. */
  | { readonly do: 'scheduledTime'; readonly name: string }
  /** Publishes the value, which is `Checked`. */
  | { readonly do: 'progress'; readonly value: Expression }
  | { readonly do: 'commit' }
  | (Undo & { readonly do: 'onRollback'; readonly name: string })
  | (Branches & { readonly do: 'patched'; readonly id: string })
  | (Branches & { readonly do: 'if'; readonly value: Expression; readonly equals: unknown })
  | { readonly do: 'return'; readonly value: Expression }
  | { readonly do: 'continueAsNew'; readonly value: Expression }
  /** A business failure. With `joined`, two of them in one error. */
  | { readonly do: 'fail'; readonly message: string; readonly joined?: true }
  /** Any other error. */
  | { readonly do: 'throw'; readonly message: string };

// ---- Commands

/** One client and one worker. */
export interface Deployment {
  readonly endpoints: readonly string[];
  /** The worker has a callback, a queue or both. */
  readonly callback?: string;
  readonly queue?: string;
  /** A worker with a queue registers the app's barrier. */
  readonly answersCheckBacks?: boolean;
  /** The worker's limit of concurrent runs. */
  readonly runsMax?: number;
  readonly workflows: readonly Definition[];
  /** The URL of the handlers' code. */
  readonly handlerUrl: string;
  /** An option of the client, which the worker follows too. */
  readonly withoutReceipts?: readonly string[];
  /** The deadline of a request to the cluster, with its retries. */
  readonly totalTimeoutMs?: number;
  /** A URL that begins with `postgres` or `mysql`. */
  readonly database?: string;
  /** Signs the calls that the program makes. */
  readonly signingKeysFile?: string;
  /** For the handlers and the callback. */
  readonly signature?: {
    readonly audience: string;
    /** Absent: any. */
    readonly callers?: readonly string[];
    readonly keysFile: string;
    readonly workerKeysFiles?: Texts;
  };
}

interface Concurrency {
  readonly concurrencyKey?: string;
  readonly refusesIfHeld?: boolean;
}

interface Transaction extends Concurrency {
  readonly gid: string;
  readonly waitResult?: boolean;
  readonly requireReceipt?: boolean;
  readonly headers?: Texts;
  readonly name?: string;
  readonly labels?: Texts;
  readonly timeoutMs?: number;
  readonly retryIntervalMs?: number;
}

export interface SagaStep {
  readonly action: string;
  readonly compensate: string;
  readonly payload: unknown;
  readonly name?: string;
  /** The names of the earlier steps that it waits for. */
  readonly after?: readonly string[];
  readonly inputs?: Readonly<Record<string, { step: string; path: `/${string}` }>>;
  /** Pointers into its own result. */
  readonly compensateInputs?: Readonly<Record<string, `/${string}`>>;
  readonly outcome?: { readonly success: readonly number[]; readonly failure: readonly number[] };
  /** Without `outcome`, the step and its compensation declare any 2xx a success. */
  readonly idempotency?: { readonly header?: string };
  /** It declares no success at all. */
  readonly unproven?: true;
  readonly refusedBy?: readonly Refusal[];
  readonly requireReceipt?: boolean;
}

export interface TccBranch {
  readonly try: string;
  readonly confirm: string;
  readonly cancel: string;
  readonly payload: unknown;
  /** The try is declared safe to retry. */
  readonly barrier?: true;
}

/**
 * The local transaction of a message or a start on commit. It inserts the effect `msg` for the id or
 * gid, and then runs the code at `handlerUrl`. The code's query has that id or gid, `trans_type=msg`,
 * `branch_id=00` and `op=msg`. The code's result is the payload of every step, or the input.
 */
interface OnCommit {
  /** Without it, the check-back goes through `queue`, or the worker's, to the app's barrier. */
  readonly checkBack?: string;
  readonly queue?: string;
  /** Of the code. */
  readonly argument: unknown;
}

interface Addressed {
  readonly workflow: string;
  readonly gid: string;
}

export interface Commands {
  /** Closes the app's earlier worker first. */
  readonly deploy: Deployment;
  /** Lets running attempts end, and removes the app. */
  readonly close: object;
  /** Shuts the worker down, and keeps the app. */
  readonly shutdown: object;
  readonly verify: object;
  /** With `queue` or `callback` the client starts it, and otherwise the worker. */
  readonly start: Addressed &
    Concurrency & { input: unknown; labels?: Texts; queue?: string; callback?: string };
  /** This and the next three use the client's handle, or with `viaWorker` the worker's. */
  readonly signal: Addressed & {
    signal: string;
    data: unknown;
    key?: string;
    id?: string;
    viaWorker?: boolean;
  };
  /** With `queue` or `callback` the client sends it, and otherwise the worker. */
  readonly signalWithStart: Commands['start'] & { signal: string; data: unknown; id?: string };
  /** Its value is the latest progress, or null. With `equals`, it waits for that text. */
  readonly progress: Addressed & { equals?: string };
  /** Declares a schedule for a workflow. With `queue` the client does, and otherwise the worker. */
  readonly schedule: Concurrency & {
    id: string;
    workflow: string;
    input: unknown;
    cron?: string;
    timeZone?: string;
    everyMs?: number;
    overlap?: 'skip' | 'buffer_all';
    paused?: boolean;
    queue?: string;
  };
  /**
   * The value of `trigger` is the run's gid, and that of `describe` a `ScheduleState`. `backfill`
   * includes the occurrences in doubt, and its value lists their `gid` and `state`.
   */
  readonly operateSchedule: {
    id: string;
    action: 'describe' | 'pause' | 'resume' | 'trigger' | 'backfill' | 'delete';
    fromMs?: number;
    toMs?: number;
  };
  /** Its value is `accepted`, `pending` or `too_late`. */
  readonly tryCancel: Addressed & { reason: string };
  readonly cancel: Addressed & { reason: string; viaWorker?: boolean };
  /** Its value is a `Status`. */
  readonly status: Addressed;
  readonly result: Addressed;
  /** The check before a deploy. Its value lists the gids with a finding. */
  readonly replay: { workflows: readonly Definition[]; gids: readonly string[] };
  /** With `run` it waits for the end, and its value is a `SagaEnd`. */
  readonly saga: Transaction & {
    steps: readonly SagaStep[];
    concurrent?: boolean;
    retryLimit?: number;
    run?: boolean;
  };
  /** Its value lists the JSON of the tries' responses. */
  readonly tcc: Transaction & {
    branches: readonly TccBranch[];
    /** The function goes on after a try's error. */
    ignoresErrors?: boolean;
    /** The function ends with a business failure. */
    fail?: string;
  };
  readonly message: Transaction & {
    steps: readonly { action: string; payload: unknown }[];
    delayMs?: number;
  };
  /** A message with one step. Its value is `done`, or `repeated` if the id was sent before. */
  readonly sendOnCommit: OnCommit & { id: string; action: string; labels?: Texts };
  /** With `run` its handle waits for the end, and its value is a `SagaEnd`. */
  readonly sagaOnCommit: OnCommit &
    Concurrency & {
      gid: string;
      labels?: Texts;
      steps: readonly { action: string; compensate: string }[];
      run?: boolean;
    };
  /** As `start`. With `run`, its value is the result that its handle gives. */
  readonly workflowOnCommit: OnCommit &
    Addressed &
    Concurrency & { labels?: Texts; callback?: string; run?: boolean };
  /** Passes a webhook on. A signature that does not match is the problem `other`, whose message has `signature`. */
  readonly forwardWebhook: PresetAt & {
    headers: Texts;
    body: string;
    secret: string;
    /** Where the provider has sent it. */
    webhookUrl?: string;
  };
  /** Prunes the barrier's rows that are older than a day. */
  readonly prune: { clusterId: string };
}

export interface Status {
  readonly status: 'running' | 'aborting' | 'succeed' | 'failed';
  readonly waitingFor: string;
  readonly error: string;
  readonly committed: readonly string[];
  /** Counts from 1. */
  readonly generation: number;
  readonly untakenSignals: readonly { name: string; count: number; rejected: number }[];
  /** Empty after the end. */
  readonly activity: string;
  /** What a field lacks is empty or 0. */
  readonly pending: readonly {
    kind: string;
    name: string;
    gid: string;
    untilMs: number;
    attempts: number;
    error: string;
  }[];
  readonly cancelled: boolean;
}

export interface ScheduleState {
  readonly state: string;
  readonly nextMs: number;
  readonly started: number;
}

export interface SagaEnd {
  readonly status: 'succeeded' | 'running' | 'rolling-back' | 'rolled-back' | 'stopped';
  readonly refusal?: { readonly step: string; readonly status: number; readonly body: string };
}

/** An error, as the SDK's public API describes it. */
export interface Problem {
  readonly kind:
    | 'workflowFailed'
    | 'stepRefused'
    | 'stepExhausted'
    | 'failure'
    | 'ongoing'
    | 'gidTaken'
    | 'notFound'
    | 'refused'
    | 'invalidRequest'
    | 'keyHeld'
    | 'unavailable'
    | 'other';
  readonly message: string;
  readonly isOutcomeUnknown: boolean;
  /** Of the first three kinds, where they apply. */
  readonly step?: string | undefined;
  readonly status?: number | undefined;
  readonly body?: string;
  readonly attempts?: number;
  readonly cause?: 'failed' | 'refused' | 'exhausted' | 'cancelled' | 'timeout' | 'stopped';
  readonly reason?: string;
  readonly committed?: readonly string[];
  readonly effects?: readonly { gid: string; step: string; state: 'done' | 'in_doubt' }[];
}

export interface CommandResponse {
  readonly value?: unknown;
  readonly problem?: Problem;
}
