// Webhooks, signed as each provider's documentation says, and without the SDK's data.

import { execFileSync } from 'node:child_process';
import { createHmac, sign } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { Commands } from '../language.ts';
import type { Participants } from './participants.ts';

export type Webhook = Commands['forwardWebhook'];

const SECRET = '4f'.repeat(32);

export function stripeWebhook(
  { origin: url }: Participants,
  type: string,
  object: object,
): Webhook {
  const body = JSON.stringify({ type, data: { object } }, null, 2);
  const signature = createHmac('sha256', SECRET).update(`1700000000.${body}`).digest('hex');
  const headers = { 'stripe-signature': `t=1700000000,v1=${'0'.repeat(64)},v1=${signature}` };
  return { provider: 'stripe', url, headers, body, secret: SECRET };
}

export function adyenWebhook(
  { origin: url }: Participants,
  eventCode: string,
  pspReference: string,
  success = true,
): Webhook {
  const hmacSignature = createHmac('sha256', Buffer.from(SECRET, 'hex'))
    .update(`${pspReference}::Shop:Bestellung №1:900:EUR:${eventCode}:${success}`)
    .digest('base64');
  const item = {
    additionalData: { hmacSignature },
    amount: { value: 900, currency: 'EUR' },
    eventCode,
    merchantAccountCode: 'Shop',
    merchantReference: 'Bestellung №1',
    pspReference,
    success: String(success),
  };
  const body = JSON.stringify({ notificationItems: [{ NotificationRequestItem: item }] });
  return { provider: 'adyen', url, headers: {}, body, secret: SECRET };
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
