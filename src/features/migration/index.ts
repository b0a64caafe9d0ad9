// Migration from dtm: imports its transactions and topics, and stores the phase of the cutover. The
// CLI reads dtm's store, and runs the proxy that routes clients meanwhile (docs/migrating.md).

import type { Feature } from '../../server/admin/feature.ts';
import { COMMANDS } from './commands.ts';
import { migrationHandlers } from './routes.ts';

export function migration(): Feature {
  return { commands: COMMANDS, routes: migrationHandlers };
}
