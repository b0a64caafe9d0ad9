// Types of alerts. An alert notifies an operator that calls to one target service keep failing in
// the same way.

import type { Alert } from '../admin/index.ts';

/** Delivers the newest message of an alert. The real one posts to a webhook. */
export interface AlertSender {
  /** One attempt. `done` runs once, never synchronously; `reason` says why it was not delivered. */
  send(alert: Alert, done: (outcome: AlertOutcome) => void): void;
}

export type AlertOutcome =
  | { readonly delivered: true }
  | { readonly delivered: false; readonly reason: string };

export interface AlertsConfig {
  /** dtm's `AlertRetryLimit`: the consecutive errors of a call that open an alert. */
  readonly retryLimit: number;
  /** Upper limit of the retry backoff of calls to services. */
  readonly intervalMsMax: number;
  /** The minimum interval between two messages about an open alert. */
  readonly updateIntervalMs: number;
  /** An alert is resolved when its condition has been false for this long. */
  readonly quietMs: number;
  readonly inflightMax: number;
  /** Attempts to deliver one message. */
  readonly attemptsMax: number;
  /** Initial interval of the exponential backoff between delivery attempts. */
  readonly retryDelayMs: number;
}

export interface AlertStats {
  readonly openCount: number;
  readonly queuedCount: number;
  readonly inflightCount: number;
  /** Messages that were delivered. */
  readonly sentCount: number;
  /** Messages that were dropped after their last attempt. */
  readonly failedCount: number;
}
