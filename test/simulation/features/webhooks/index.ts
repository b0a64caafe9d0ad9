// The level `webhook`.

import { WEBHOOKS_MACHINE } from '../../../../src/features/webhooks/engine.ts';
import type { SimulatedFeature } from '../../feature.ts';
import { drawRepairOptions } from '../../options.ts';
import { WEBHOOK_MUTANTS } from './mutants.ts';
import { WebhookWatch } from './watch.ts';

export const FEATURE: SimulatedFeature = {
  machine: WEBHOOKS_MACHINE,
  level: {
    name: 'webhook',
    summary:
      'as repair, with a webhook that is edited and paused, and whose receiver is unreliable',
    ciSeeds: 3,
    drawOptions: drawRepairOptions,
  },
  mutants: WEBHOOK_MUTANTS,
  scenario: ({ level, world, random }) =>
    level === 'webhook' ? new WebhookWatch(world, random('webhook')) : undefined,
};
