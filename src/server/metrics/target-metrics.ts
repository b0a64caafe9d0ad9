// Call outcomes and latency for each target service.
//
// Invariant: clients choose the targets, so only a limited number of them have series of their own.
// A target that is no longer called is evicted.

import type { Registry } from 'prom-client';
import { errorKindOf, isConnectFailure } from '../../engine/descriptions/index.ts';
import type { CallOutcome } from '../../engine/targets/index.ts';
import { targetNameOf } from '../../engine/transaction/index.ts';
import { FastCounter, FastHistogram } from './hot-path.ts';

type SentCallOutcome = Exclude<CallOutcome, { kind: 'notSent' }>;

const TARGETS_MAX = 50;
const IDLE_MS = 3_600_000;
const RESULTS = [
  'success',
  'failure',
  'ongoing',
  'http_4xx',
  'http_5xx',
  'timeout',
  'unreachable',
  'error',
] as const;

export class TargetMetrics {
  readonly #calls: FastCounter<'target' | 'result'>;
  readonly #duration: FastHistogram<'target'>;
  /**
   * The targets with their own series. A call only clears `idleSinceMs` and the next scrape sets
   * it, so that calls read no clock.
   */
  readonly #tracked = new Map<string, { idleSinceMs: number | undefined }>();

  constructor(registry: Registry) {
    this.#calls = new FastCounter(registry, {
      name: 'assent_target_calls_total',
      help: 'Completed calls to a target, by result.',
      labelNames: ['target', 'result'],
    });
    this.#duration = new FastHistogram({
      name: 'assent_target_call_duration_seconds',
      help: 'Call latency of a target.',
      labelNames: ['target'],
      buckets: [0.005, 0.025, 0.1, 0.25, 0.5, 1, 2.5, 10, 60],
      registers: [registry],
    });
    this.#startAtZero('other');
  }

  called(url: string, outcome: SentCallOutcome): void {
    const target = this.#labelOf(targetNameOf(url));
    this.#calls.add([target, resultOf(outcome)]);
    this.#duration.record(outcome.durationMs, target);
  }

  evictIdle(nowMs: number): void {
    for (const [target, use] of this.#tracked) {
      use.idleSinceMs ??= nowMs;
      if (nowMs - use.idleSinceMs < IDLE_MS) continue;
      this.#tracked.delete(target);
      this.#calls.forget(target);
      this.#duration.forget(target);
    }
  }

  #labelOf(target: string): string {
    const use = this.#tracked.get(target);
    if (use !== undefined) {
      use.idleSinceMs = undefined;
      return target;
    }
    if (this.#tracked.size >= TARGETS_MAX) return 'other';
    this.#tracked.set(target, { idleSinceMs: undefined });
    this.#startAtZero(target);
    return target;
  }

  #startAtZero(target: string): void {
    for (const result of RESULTS) this.#calls.add([target, result], 0);
  }
}

function resultOf({ kind, detail, error }: SentCallOutcome): (typeof RESULTS)[number] {
  if (kind !== 'unknown') return kind;
  const errorKind = errorKindOf({ outcome: kind, detail, error }) ?? '';
  if (errorKind === 'timeout') return errorKind;
  if (errorKind.startsWith('http_4')) return 'http_4xx';
  if (errorKind.startsWith('http_5')) return 'http_5xx';
  return isConnectFailure(errorKind) ? 'unreachable' : 'error';
}
