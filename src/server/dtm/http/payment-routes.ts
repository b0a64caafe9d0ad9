// The route by which an application reports what a provider's webhook says (docs/reference/extensions.md
// §15.4). dtm does not have it.

import { isProviderName, type PaymentEvent } from '../../../engine/transaction/index.ts';
import { replyResponse } from '../../http/response.ts';
import { type Route, route } from '../../http/route.ts';
import { operationReply } from '../../listener/reply.ts';
import { PROVIDER_NAME_RULE } from '../follow-input.ts';
import type { InputLimits } from '../input-limits.ts';
import { parseJson, wrongType } from '../json-body.ts';
import type { RequestsOptions } from '../transaction-requests.ts';
import { JsonFields } from '../typed-workflows/input.ts';

/** One command records them all, and saves the transaction of each. */
const EVENTS_MAX = 32;

export function paymentRoute(options: RequestsOptions, limits: InputLimits): Route {
  return route('POST', 'reportPayments', 'progress', async ({ text, coordinator }) => {
    const body = new JsonFields(parseJson(text(), limits));
    const provider = nameIn(body, 'provider');
    const events = body.list('events', EVENTS_MAX).map((raw, at): PaymentEvent => {
      const event = new JsonFields(raw, `events[${at}]`);
      const result = event.oneOf('result', 'success', 'failure', 'reversal', 'refund_failure');
      return { id: nameIn(event, 'id'), result, type: nameIn(event, 'type') };
    });
    const request = { kind: 'reportPayments', provider, events } as const;
    return replyResponse(
      operationReply(await coordinator.execute(request, options.operationTimeoutMs), ''),
    );
  });
}

function nameIn(fields: JsonFields, key: string): string {
  const name: unknown = fields.text(key);
  if (isProviderName(name)) return name;
  throw wrongType(fields.pathOf(key), PROVIDER_NAME_RULE, name);
}
