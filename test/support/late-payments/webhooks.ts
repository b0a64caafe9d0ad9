// Webhooks, signed as docs.stripe.com/webhooks and Adyen's "Verify HMAC signatures" say, and without the SDK's data.

import { createHmac } from 'node:crypto';

export const SECRET = '4f'.repeat(32);

export interface SignedWebhook {
  readonly provider: 'stripe' | 'adyen';
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export function signedByStripe(type: string, object: object): SignedWebhook {
  const body = JSON.stringify({ type, data: { object } }, null, 2);
  const signature = createHmac('sha256', SECRET).update(`1700000000.${body}`).digest('hex');
  const headers = { 'stripe-signature': `t=1700000000,v1=${'0'.repeat(64)},v1=${signature}` };
  return { provider: 'stripe', headers, body };
}

export function signedByAdyen(
  eventCode: string,
  pspReference: string,
  success = true,
): SignedWebhook {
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
  return { provider: 'adyen', headers: {}, body };
}
