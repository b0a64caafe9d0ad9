// Types of alerts. An alert notifies an operator that calls to one target keep failing in the same
// way.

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
  /** dtm's `AlertRetryLimit`: a call keeps failing from this many consecutive errors on. */
  readonly retryLimit: number;
  /** Upper limit of the backoff of rows. */
  readonly intervalMsMax: number;
  /** The minimum interval between two messages about an open alert. */
  readonly updateIntervalMs: number;
  /** An alert is resolved when its condition has been false for this long. */
  readonly quietMs: number;
  readonly inflightMax: number;
  /** Attempts to deliver one message. */
  readonly attemptsMax: number;
  /** Initial interval of the exponential backoff. */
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
