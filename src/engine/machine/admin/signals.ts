// An operator's signal for a durable workflow, which is audited.

import { isDurable, openTimers } from '../../patterns/index.ts';
import { withoutFailure } from '../../transaction/index.ts';
import { type AdminContext, load } from '../creation.ts';
import { changeDurable, NOT_DURABLE } from '../durable/operations.ts';
import { adminCommand } from './command.ts';
import { type AdminOutcome, AUTHORING_VERSION, refuse } from './types.ts';

interface Input {
  readonly gid: string;
  readonly name: string;
  readonly data: string;
  readonly rowsMax: number;
}

export const signalWorkflow = adminCommand({
  name: 'signalWorkflow',
  needs: 'txn:operate',
  since: AUTHORING_VERSION,
  run(
    context: AdminContext,
    { gid, name, data, rowsMax }: Input,
  ): AdminOutcome<{ readonly changed: boolean; readonly awaited: boolean }> {
    const stored = load(context, gid);
    if (stored === undefined)
      return refuse('NO_SUCH_THING', `there is no transaction ${JSON.stringify(gid)}`);
    if (!isDurable(stored)) return refuse('NOT_POSSIBLE', NOT_DURABLE);
    const change = { signal: { name, data } };
    const result = changeDurable(context, { kind: 'changeWorkflow', gid, change, rowsMax });
    if (result.kind !== 'success') return refuse('NOT_POSSIBLE', withoutFailure(result.message));
    const changed = load(context, gid)?.state.branches.length !== stored.state.branches.length;
    const awaited = openTimers(stored).some((timer) => timer.op === 'wait' && timer.name === name);
    const answer = { changed, awaited };
    if (!changed) return { kind: 'done', answer };
    // The data is a payload, which stays out of the audit log.
    return {
      kind: 'done',
      answer,
      auditEvent: { action: 'txn.signal', subject: gid, after: { name } },
    };
  },
});
