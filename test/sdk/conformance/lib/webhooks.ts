// Webhooks, signed as each provider's documentation says, and without the SDK's data.

import { execFileSync } from 'node:child_process';
import { createHmac, sign } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { SECRET, signedByAdyen, signedByStripe } from '../../../support/late-payments/webhooks.ts';
import type { Commands } from '../language.ts';
import type { Participants } from './participants.ts';

export type Webhook = Commands['forwardWebhook'];

export function stripeWebhook(
  { origin: url }: Participants,
  ...event: Parameters<typeof signedByStripe>
): Webhook {
  return { ...signedByStripe(...event), url, secret: SECRET };
}

export function adyenWebhook(
  { origin: url }: Participants,
  ...event: Parameters<typeof signedByAdyen>
): Webhook {
  return { ...signedByAdyen(...event), url, secret: SECRET };
}

export function squareWebhook(
  { origin: url }: Participants,
  type: string,
  object: object,
): Webhook {
  const [body, webhookUrl] = [
    JSON.stringify({ type, data: { object } }),
    'https://shop.test/square',
  ];
  const signature = createHmac('sha256', SECRET)
    .update(webhookUrl + body)
    .digest('base64');
  const headers = { 'x-square-hmacsha256-signature': signature };
  return { provider: 'square', url, headers, body, secret: SECRET, webhookUrl };
}

/** The participants serve the signer's certificate. */
export function paypalWebhook(services: Participants, type: string, resource: object): Webhook {
  const body = JSON.stringify({ event_type: type, resource });
  const time = '2027-01-01T00:00:00Z';
  const { certificate, privateKey } = signer();
  services.on('v1/notifications/certs/CERT-1', { body: certificate });
  const signed = Buffer.from(`T1|${time}|WH-1|${crc32(body)}`);
  const headers = {
    'paypal-transmission-id': 'T1',
    'paypal-transmission-time': time,
    'paypal-cert-url': services.url('v1/notifications/certs/CERT-1'),
    'paypal-transmission-sig': sign('sha256', signed, privateKey).toString('base64'),
  };
  return { provider: 'paypal', url: services.origin, headers, body, secret: 'WH-1' };
}

function signer() {
  const pem = execFileSync(
    'openssl',
    'req -x509 -newkey rsa:2048 -nodes -subj /CN=paypal.test -keyout -'.split(' '),
    { stdio: 'pipe' },
  ).toString();
  return { certificate: pem.slice(pem.indexOf('-----BEGIN CERTIFICATE')), privateKey: pem };
}
