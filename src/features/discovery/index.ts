// Service discovery and registration (docs/reference/registries.md).

import { systemClock } from '../../base/system.ts';
import type { Feature, FeatureDeps } from '../../server/admin/feature.ts';
import { Discovery } from './discovery.ts';
import { DiscoveryMetrics } from './metrics.ts';

export function discovery(deps: FeatureDeps): Feature {
  const { settings, egress, certificates, dockerHost, isReady } = deps;
  const directory = new Discovery(settings.started, {
    clock: systemClock,
    egress,
    certificates,
    dockerHost,
    logger: deps.logger.of('etcd'),
    metrics: new DiscoveryMetrics(deps.registry),
  });
  return {
    directory,
    opened: () => directory.register(isReady),
    drain: () => directory.deregister(),
    close: () => directory.close(),
  };
}
