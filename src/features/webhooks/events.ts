// The payloads of webhook events (docs/reference/webhooks.md).

import { hash, randomUUID } from 'node:crypto';
import { isRollback } from '../../engine/transaction/index.ts';
import type { Egress } from '../../server/egress/index.ts';
import { SignedPoster } from '../../server/egress/signed-poster.ts';
import type { WebhookReceiver } from './delivery.ts';
import type { StatusEvent, Webhook } from './outbox.ts';

/** Standard Webhooks recommends 15 to 30 seconds. */
const TIMEOUT_MS = 15_000;

/**
 * The id is unique, because a transaction enters each status at most once. A counter would not do:
 * a cluster restored from a backup would reuse the old cluster's numbers, and receivers would drop
 * those events as duplicates.
 */
export function eventIdOf({ gid, createdMs, status }: StatusEvent): string {
  return `evt_${hash('sha256', `${createdMs} ${status} ${gid}`).slice(0, 32)}`;
}

function messageOf(
  { secret, previous }: Webhook,
  id: string,
  type: string,
  timeMs: number,
  data: object,
) {
  const isRotating = previous !== null && Date.now() < previous.expiresAtMs;
  return {
    id,
    body: JSON.stringify({ id, type, timestamp: new Date(timeMs).toISOString(), data }),
    secrets: isRotating ? [secret, previous.secret] : [secret],
  };
}

function posterOf(
  { url, inflightMax }: Webhook,
  egress: Egress,
): Pick<SignedPoster, 'post' | 'close'> {
  try {
    return new SignedPoster({ url, timeoutMs: TIMEOUT_MS, connectionsMax: inflightMax }, egress);
  } catch {
    // Fails each delivery instead of throwing. Versions of Node.js disagree about hosts such as
    // xn--a, and an exception would crash every leader, so that nobody could remove the webhook.
    return {
      post: (_message, done) =>
        process.nextTick(done, 'this version of Node.js cannot use the URL'),
      close: () => Promise.resolve(),
    };
  }
}

export function receiverOf(
  first: Webhook,
  egress: Egress,
  counts: { delivered: number; failed: number },
): WebhookReceiver {
  const poster = posterOf(first, egress);
  return {
    close: () => void poster.close(),
    send: (hook, event, done) => {
      const { gid, name, labels, type, status, previousStatus, forced, createdMs, timeMs } = event;
      const createdAt = new Date(createdMs).toISOString();
      const outcome = isRollback(status) ? (event.outcome ?? 'unknown') : undefined;
      const { restartedAs } = event;
      const data = {
        gid,
        type,
        status,
        previousStatus,
        forced,
        outcome,
        restartedAs,
        createdAt,
        name,
        labels,
      };
      poster.post(
        messageOf(hook, eventIdOf(event), `transaction.${status}`, timeMs, data),
        (reason, rejection) => {
          counts[reason === undefined ? 'delivered' : 'failed'] += 1;
          done(reason, rejection);
        },
      );
    },
  };
}

/** Resolves to the reason if it was not delivered. */
export async function sendTest(hook: Webhook, egress: Egress): Promise<string | undefined> {
  const poster = posterOf(hook, egress);
  const message = messageOf(hook, `test_${randomUUID()}`, 'webhook.test', Date.now(), {
    name: hook.name,
  });
  const reason = await new Promise<string | undefined>((resolve) => poster.post(message, resolve));
  await poster.close();
  return reason;
}
