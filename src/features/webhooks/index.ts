// Status changes, sent at least once through a transactional outbox (docs/reference/webhooks.md).

import type { Feature, FeatureDeps } from '../../server/admin/feature.ts';
import { webhooksEngine } from './engine.ts';
import { receiverOf } from './events.ts';
import { WebhookMetrics } from './metrics.ts';
import { WEBHOOK_PROBLEMS } from './problems.ts';
import { webhookHandlers } from './routes.ts';

export function webhooks({ egress, registry, replica }: FeatureDeps): Feature {
  const { attempts } = new WebhookMetrics(registry, replica);
  const engine = webhooksEngine((hook) => receiverOf(hook, egress, attempts));
  return { ...engine, routes: webhookHandlers, problems: [WEBHOOK_PROBLEMS] };
}
