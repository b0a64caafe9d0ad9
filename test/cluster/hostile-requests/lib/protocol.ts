// What the processes of a hostile run tell each other.

/** The nodes as every process sees them. */
export interface Target {
  readonly id: number;
  readonly pid: number;
  readonly url: string;
  readonly grpcAddress: string;
}

/** Command line of the process of the honest clients. */
export interface ObserverOptions {
  readonly nodes: readonly Target[];
  readonly participantUrl: string;
}

export type ObserverRequest = 'begin' | 'end';

/** What honest clients and nodes went through between `begin` and `end`. */
export interface Observation {
  readonly requests: number;
  readonly p99Ms: number;
  readonly longest: LongestWait;
  /** How often an honest request was refused before it succeeded, by the reason. */
  readonly refusals: Readonly<Record<string, number>>;
  /** The longest that a request and a flushed write took which no node has to do with. */
  readonly machineMs: number;
  readonly nodes: readonly NodeObservation[];
  readonly elections: number;
}
export interface LongestWait {
  readonly ms: number;
  readonly what: string;
  /** Unix time. */
  readonly fromMs: number;
}
export interface NodeObservation {
  readonly id: number;
  /** Absent where its process is gone. */
  readonly peakMiB: number | undefined;
  /** The longest turn of its event loop; absent where the node does not answer. */
  readonly turnMs: number | undefined;
}

/** Command line of the process that carries out one case. */
export interface AttackOptions {
  readonly name: string;
  readonly nodes: readonly Target[];
}

/** What an attack leaves behind, and how it was answered. */
export interface AttackReport {
  readonly answers: Readonly<Record<string, number>>;
  /** Transactions that may still run. */
  readonly gids: readonly string[];
  readonly topics: readonly string[];
  /** The slowest or heaviest requests with their times, to find which one made others wait. */
  readonly requests: readonly SentRequest[];
}
export interface SentRequest {
  readonly what: string;
  readonly fromMs: number;
  readonly untilMs: number;
  readonly answer: string;
}
