// The Python SDK. Its test service is in sdk/python/tests/conformance.

import { cpSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { PYTHON, PYTHON_SDK } from '../../../support/python.ts';
import type { Bug } from '../bugs.ts';
import { type Edit, edited } from '../lib/sdks.ts';
import type { Command } from '../lib/service.ts';
import type { SdkEntry } from './entry.ts';

const SOURCE = 'sdk/python/src';

async function build(folder: string, edit?: Edit): Promise<Command> {
  const own = mkdtempSync(join(folder, 'python-'));
  const filter = (path: string) => !path.endsWith('__pycache__');
  cpSync(join(PYTHON_SDK, 'src'), own, { recursive: true, filter });
  if (edit !== undefined) writeFileSync(join(own, relative(SOURCE, edit.file)), edited(edit));
  return ['env', `PYTHONPATH=${own}`, PYTHON, join(PYTHON_SDK, 'tests/conformance/service.py')];
}

const BUGS: readonly Bug[] = [
  {
    what: 'a compensation runs without its action',
    file: `${SOURCE}/assent/_barrier.py`,
    from: 'ID, branch.op) is None',
    to: 'ID, branch.op) is None and False',
    caughtBy: 'barriers: an empty compensation and the action after it do nothing',
    symptom: /\[ 'compensate' \] to deeply equal \[\]/,
  },
  {
    what: 'a refusal is not stored, so a delayed attempt takes effect',
    file: `${SOURCE}/assent/_branch.py`,
    from: 'return is_step or self.is_pivot or self.op == "try"',
    to: 'return False',
    caughtBy: "barriers: a pivot's refusal also refuses a delayed attempt",
    symptom: /status: 409/,
  },
  {
    what: "a signature's digest is not compared with the body",
    file: `${SOURCE}/assent/_http.py`,
    from: 'self.signed.body_digest != digest_of(body)',
    to: 'False',
    caughtBy: 'signatures: another body is rejected',
    symptom: /expected 200 to be 401/,
  },
  {
    what: 'a later rejection hides an attempt whose response was lost',
    file: `${SOURCE}/assent/_cluster.py`,
    from: 'is_unknown |= error.is_unknown',
    to: 'is_unknown = error.is_unknown',
    caughtBy:
      'failover: a request whose response is lost has an unknown outcome, whatever comes after',
    symptom: /to match object \{ kind: 'unavailable'/,
  },
  {
    what: 'a try is repeated at a service that never sends receipts',
    file: `${SOURCE}/assent/_tcc.py`,
    from: 'if not is_safe and not',
    to: 'if False and not',
    caughtBy: 'receipts: a try at an unknown route is not retried after a 504',
    symptom: /the response to tcc/,
  },
  {
    what: 'a TCC is confirmed although a try has failed',
    file: `${SOURCE}/assent/_tcc.py`,
    from: 'return self._succeeded == self._started',
    to: 'return True',
    caughtBy: 'patterns: a TCC is cancelled although its function ignores a failed try',
    symptom: /the response to tcc/,
  },
  {
    what: 'a workflow whose steps stand counts as rolled back',
    file: `${SOURCE}/assent/_records.py`,
    from: 'why.get("outcome") == "none"',
    to: 'True',
    caughtBy: 'function: a handler refuses with a failed workflow only if nothing of it stands',
    symptom: /status: 500/,
  },
  {
    what: 'an action that was compensated counts as a success of a new saga',
    file: `${SOURCE}/assent/_barrier.py`,
    from: 'await _is_compensated(rows, branch.op, found)',
    to: 'False',
    caughtBy: 'retries: a late saga whose debit was compensated credits nothing',
    symptom: /rolled-back/,
  },
  {
    what: 'an id is pruned while the cluster needs its attempt',
    file: `${SOURCE}/assent/_prune.py`,
    from: 'gid not in needed and ',
    to: '',
    caughtBy: 'pruning: an id is kept while the cluster needs its attempt',
    symptom: /'done' to be 'repeated'/,
  },
  {
    what: "a saga's handle does not wait for its start",
    file: `${SOURCE}/assent/_saga.py`,
    from: 'await self._start.wait(deadline)',
    to: 'pass',
    caughtBy:
      'on commit: a handle never reports the result of a saga that took its gid after the prepare',
    symptom: /to have property "problem"/,
  },
  {
    what: "a recorded call is sent although its route is not the code's",
    file: `${SOURCE}/assent/workflows/_attempts.py`,
    from: '_route_of(sent) != _route_of(request) and not is_listed',
    to: 'False',
    caughtBy: 'keys: an open call is sent nowhere after a deploy has given it another origin',
    symptom: /to include 'succeed'/,
  },
  {
    what: "a workflow's call succeeds without its required receipt",
    file: `${SOURCE}/assent/workflows/_attempts.py`,
    from: 'elif request.requires_receipt and not receipt:',
    to: 'elif False:',
    caughtBy: 'receipts of workflows: a call and its compensation count only with one',
    symptom: /\[ 1, 2, 1 \] to deeply equal \[ 3, 2, 1 \]/,
  },
  {
    what: 'a word in the data of a 2xx response refuses a pivot',
    file: `${SOURCE}/assent/_verdict.py`,
    from: 'self.is_pivot and response.is_ok and not is_explicit',
    to: 'False',
    caughtBy: 'pivots: a word in the data of a 2xx response leaves it in doubt',
    symptom: /the problem of result: .*workflowFailed/,
  },
  {
    what: 'a fallback follows a child whose steps stand',
    file: `${SOURCE}/assent/workflows/_settlement.py`,
    from: 'or task.may_fail_alone:',
    to: 'or True:',
    caughtBy: 'children: a failure after which steps of the child stand cannot be caught',
    symptom: /the response to result/,
  },
  {
    what: 'a replay moves the progress back',
    file: `${SOURCE}/assent/workflows/_progress.py`,
    from: ' or self._is_behind():',
    to: ':',
    caughtBy: 'progress: a deploy that removes a call does not move it back',
    symptom: /the progress after the replay/,
  },
];

export const PYTHON_ENTRY: SdkEntry = { tier: 'queue-only', build, bugs: BUGS };
