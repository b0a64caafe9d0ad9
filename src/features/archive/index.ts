// Archives transactions whose retention has expired, and takes scheduled backups, to a folder or to
// S3 (docs/reference/archive.md). In the code, both are called exports.

import { systemClock } from '../../base/system.ts';
import { requireStarted } from '../../server/admin/call.ts';
import type { Feature, FeatureDeps } from '../../server/admin/feature.ts';
import { archiveEngine } from './engine.ts';
import { registerExportMetrics } from './metrics.ts';
import { exportProblems } from './problems.ts';
import { exportStatus } from './status.ts';

export function archive(deps: FeatureDeps): Feature {
  const { settings, egress, registry, replica, recovery } = deps;
  registerExportMetrics(registry, systemClock, async () => {
    const open = replica();
    const read = await open?.coordinator
      .readLocal(() => exportStatus(open, settings.current))
      .catch(() => undefined);
    return read?.kind === 'value' ? read.value : undefined;
  });
  return {
    ...archiveEngine({
      config: () => settings.current,
      replica: () => requireStarted(replica()),
      backup: () => requireStarted(recovery()).backup(),
      logger: deps.logger.of('storage'),
      // Only a leader that has a destination loads the S3 client.
      loadIo: async () => (await import('./io.ts')).systemIo(settings, egress),
    }),
    problems: exportProblems(() => settings.current),
    routes: {
      'GET /v1/backup/status': (_input, call) =>
        call.read(() => exportStatus(call.replica, settings.current)),
    },
  };
}
