// The JSON payload of the alert webhook: dtm's fields and more (docs/internals/protocol.md §9).

import type { Alert } from '../../engine/admin/index.ts';
import type { AlertOutcome, AlertSender } from '../../engine/alerts/index.ts';
import { redactedUrl } from '../../engine/transaction/index.ts';
import type { Config } from '../config/index.ts';
import type { Egress } from '../egress/index.ts';
import { type PosterOptions, SignedPoster } from '../egress/signed-poster.ts';
import { jsonText } from '../http/json-text.ts';
import { RESULT_HINT } from './index.ts';

/** dtm's keys come first, in the order in which dtm writes them. */
export function alertBody(alert: Alert): string {
  const { example, message } = alert;
  return jsonText({
    // The receiver gets no more than a viewer may read.
    branch: redactedUrl(example.url),
    // When the alert ends, send its summary here, so that a receiver that reads only dtm's fields
    // does not show the old error again.
    error:
      message.event === 'end' || alert.area !== undefined
        ? alert.summary
        : RESULT_HINT + alert.errorKind,
    // A receiver of dtm's alerts may pair the first and the last message by their gid.
    gid: message.event === 'end' ? (alert.openedGid ?? example.gid) : example.gid,
    retry_count: example.retryCount,
    status: alert.area === undefined ? example.status : '',
    id: alert.id,
    event: message.event,
    sequence: message.sequence,
    target: alert.target,
    error_kind: alert.errorKind,
    count: alert.count,
    oldest_age_seconds:
      alert.count === 0 ? 0 : Math.round((message.timeMs - alert.oldestMs) / 1_000),
    gids: alert.gids,
    text: alert.summary,
    ...(alert.area !== undefined && { area: alert.area }),
  });
}

export class AlertWebHook implements AlertSender {
  readonly #poster: SignedPoster;
  readonly #secrets: readonly string[];

  constructor(options: PosterOptions, egress: Egress, secrets: readonly string[] = []) {
    this.#poster = new SignedPoster(options, egress);
    this.#secrets = secrets;
  }

  send(alert: Alert, done: (outcome: AlertOutcome) => void): void {
    const id = `alert_${alert.id}_${alert.message.sequence}`;
    this.#poster.post({ id, body: alertBody(alert), secrets: this.#secrets }, (reason) =>
      done(reason === undefined ? { delivered: true } : { delivered: false, reason }),
    );
  }

  /** Aborts the deliveries in progress. */
  close(): Promise<void> {
    return this.#poster.close();
  }
}

/** Undefined where no webhook is set. */
export function alertWebHook({ alerts }: Config, egress: Egress): AlertWebHook | undefined {
  const { webHook: url, timeoutMs, inflightMax: connectionsMax } = alerts;
  const secrets = alerts.signingSecret.split(',').filter((secret) => secret !== '');
  return url === ''
    ? undefined
    : new AlertWebHook({ url, timeoutMs, connectionsMax }, egress, secrets);
}
