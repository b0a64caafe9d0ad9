// Ends the quarantine of a cluster whose data directories were copied without a loss.

import { type AdminOutcome, refuse } from '../commands/index.ts';
import { COPIES_VERSION, originOf, revokeCopyQuarantine } from '../state/index.ts';
import { adminCommand } from './command.ts';

/** Unlike the ordinary release, this leaves no transaction waiting for a release of its own. */
export const releaseMoved = adminCommand<null, null>({
  name: 'releaseMoved',
  needs: 'cluster:admin',
  since: COPIES_VERSION,
  run({ state }): AdminOutcome<null> {
    if (originOf(state)?.isQuarantined !== true) return { kind: 'done', result: null };
    if (!revokeCopyQuarantine(state)) {
      return refuse('NOT_POSSIBLE', 'this cluster was restored or recovered, not only moved');
    }
    const auditEvent = {
      action: 'quarantine.release',
      subject: 'cluster',
      before: { quarantined: true },
      after: { quarantined: false, moved: true },
    };
    return { kind: 'done', result: null, auditEvent };
  },
});
