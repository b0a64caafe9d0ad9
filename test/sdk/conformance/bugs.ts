// Mistakes that the author of an SDK could make, each with a case that must catch it.

import { COORDINATION_BUGS } from './coordination-bugs.ts';
import type { Edit } from './lib/sdks.ts';
import { RETRY_BUGS } from './retry-bugs.ts';

export interface Bug extends Edit {
  readonly what: string;
  readonly caughtBy: string;
  /** Of the case's failure, so that a service that is simply broken does not count. */
  readonly symptom: RegExp;
}

const CLIENT = 'src/client';
const GO = 'sdk/go/durable';

export const BUGS: readonly Bug[] = [
  ...COORDINATION_BUGS,
  ...RETRY_BUGS,
  {
    what: 'a poll asks for work whatever room its worker has',
    file: `${CLIENT}/queues/poller.ts`,
    from: 'const room = this.#room() - work.length;',
    to: 'const room = this.#seq === 0 ? ROOM_MAX : this.#room() - work.length;',
    caughtBy:
      'queues: a worker takes no more than it has room for, and the rest when it has room again',
    symptom: /the room/,
  },
  {
    what: 'a late action takes its fallback after the compensation',
    file: `${CLIENT}/barrier/end-checks.ts`,
    from: 'return call.storeRefusal(undoneOf(action));',
    to: 'return undefined;',
    caughtBy: 'orders: with a declared fallback',
    symptom: /code has begun after the compensation/,
  },
  {
    what: 'a replay delivers results in the order of their steps',
    file: `${CLIENT}/typed-workflows/replay/journal.ts`,
    from: 'this.undelivered.push(row);',
    to: 'this.undelivered.push(row); const names = [...this.recorded.keys()]; this.undelivered.sort((a, b) => names.indexOf(a.name) - names.indexOf(b.name));',
    caughtBy: 'replay: a race that the second step has won',
    symptom: /another method, path, payload/,
  },
  {
    what: 'a replay draws new random numbers',
    file: `${CLIENT}/typed-workflows/replay/replay-clock.ts`,
    from: 'return hash.digest().readUIntBE(0, RANDOM_BYTES) / 2 ** (8 * RANDOM_BYTES);',
    to: 'return Math.random();',
    caughtBy: 'replay: the time and random numbers are the same in a replay',
    symptom: /argument/,
  },
  {
    what: "a later run's steps have the branch ids of the first",
    file: `${CLIENT}/typed-workflows/worker/run.ts`,
    from: 'gid, branchId, trace: this.#trace',
    to: 'gid, branchId: task.name, trace: this.#trace',
    caughtBy:
      'replay: continue-as-new commits, frees the names, and gives branches the number of the run',
    symptom: /charge charge/,
  },
  {
    what: 'a run goes on when a response is of the next generation',
    file: `${CLIENT}/typed-workflows/worker/run.ts`,
    from: 'generation !== this.#view.generation',
    to: 'false',
    caughtBy: "crashes: a late copy of a run's first request does not let it act for the next run",
    symptom: /"generation":3/,
  },
  {
    what: 'a run sends no heartbeats',
    file: `${CLIENT}/typed-workflows/worker/run.ts`,
    from: 'const HEARTBEATS_PER_LEASE = 6;',
    to: 'const HEARTBEATS_PER_LEASE = 0.001;',
    caughtBy: 'crashes: heartbeats keep the lease under a step that outlasts it',
    symptom: /calls: slow slow/,
  },
  {
    what: 'a strict workflow runs an inserted step',
    file: `${CLIENT}/typed-workflows/replay/changes.ts`,
    from: 'if (next === undefined || isListedAsChanged(workflow, name)) return undefined;',
    to: 'if (next?.name !== name) return undefined;',
    caughtBy: 'deploys: an inserted step stops it',
    symptom: /calls: reserve charge check/,
  },
  {
    what: 'a repeatable signal gets no id, so a retry sends it twice',
    file: `${CLIENT}/typed-workflows/signal-request.ts`,
    from: 'id: chosen.value',
    to: 'id',
    caughtBy: 'failover: a workflow runs once when the first response to every request is lost',
    symptom: /'basic', 'basic'/,
  },
  {
    what: 'only the last attempt decides whether a request may have taken effect',
    file: `${CLIENT}/coordinator/failover.ts`,
    from: "if (error.outcome === 'unknown') outcome = 'unknown';",
    to: 'outcome = error.outcome;',
    caughtBy:
      'failover: a request whose response is lost has an unknown outcome, whatever comes after',
    symptom: /unavailable/,
  },
  {
    what: "a provider's 409 for a key in use is taken for a refusal",
    file: `${CLIENT}/typed-workflows/worker/response.ts`,
    from: 'if (refusals.length > 0)',
    to: 'if (status === 409 || refusals.length > 0)',
    caughtBy: 'responses: a call with a key that gets 409 is repeated',
    symptom: /'is refused' to be 'is repeated'/,
  },
  {
    what: 'a repeat gets a new idempotency key',
    file: `${CLIENT}/typed-workflows/worker/attempt.ts`,
    from: 'const sent = Object.fromEntries(headers.values());',
    to: 'const sent = { ...Object.fromEntries(headers.values()), [header]: crypto.randomUUID() };',
    caughtBy: 'keys: a repeat has the same key and request, and no branch in its query',
    symptom: /'id_3' to be 'id_1'/,
  },
  {
    what: "a signature's digest of the body is not checked",
    file: 'src/shared/signature/token.ts',
    from: 'bodyDigest(body) === claims.body_sha256',
    to: "claims.body_sha256 !== ''",
    caughtBy: 'signatures: another body is rejected',
    symptom: /200 to be 401/,
  },
  {
    what: 'a barrier does not know that a rollback undoes an action',
    file: `${CLIENT}/barrier/rules.ts`,
    from: "    case 'rollback':\n",
    to: '',
    caughtBy: 'barriers: an empty rollback and the action after it do nothing',
    symptom: /to match object { status: 409 }/,
  },
  {
    what: 'a TCC is confirmed after a failed try that its function has caught',
    file: `${CLIENT}/transactions/tcc-xa.ts`,
    from: 'mustSucceed: true',
    to: 'mustSucceed: false',
    caughtBy: 'patterns: a TCC is cancelled although its function ignores a failed try',
    symptom: /the response to tcc/,
  },
  {
    what: 'a compensation in code does not get the recorded result',
    file: `${GO}/run.go`,
    from: 'r.execution.resultData(s.name)',
    to: 'nil',
    caughtBy: 'rollbacks: a cancellation is compensated by a worker that has not run the steps',
    symptom: /argument/,
  },
  {
    what: 'a cleanup has the op of a compensation, which a barrier would skip',
    file: `${GO}/run.go`,
    from: 'a.branch.Op = opAction',
    to: 'a.branch.Op = opRollback',
    caughtBy:
      'rollbacks: cleanups run as actions after the compensations, the last first, past a commit point',
    symptom: /to match object/,
  },
  {
    what: 'a checkpoint waits for a hung node for as long as other requests do',
    file: `${GO}/checkpoint.go`,
    from: 'r.lease()/attemptsPerLease',
    to: '0',
    caughtBy: 'crashes: a run whose node hangs renews its lease at another',
    symptom: /calls: slow slow/,
  },
  {
    what: 'a workflow succeeds although a future that it never read was refused',
    file: `${GO}/execution.go`,
    from: '&& !s.promise.isRead {',
    to: '&& false {',
    caughtBy: 'rollbacks: a refusal that nothing has awaited rolls the workflow back',
    symptom: /the response to result/,
  },
  {
    what: "a key's lifetime counts from the response instead of the request",
    file: `${GO}/attempt.go`,
    from: 'a.waited >= milliseconds(',
    to: '0 >= milliseconds(',
    caughtBy: 'keys: a key that expires on its way to the worker is not sent',
    symptom: /calls: charge/,
  },
  {
    what: 'a callback resumes a workflow of any application',
    file: `${GO}/worker.go`,
    from: ' Callbacks: w.callbacks, Restartable',
    to: ' Restartable',
    caughtBy: 'workflows: a worker does not resume a workflow that has another callback',
    symptom: /calls: foreign/,
  },
  {
    what: 'the error of an all stands only for the first refusal',
    file: `${GO}/future.go`,
    from: 'p.isCovered = true',
    to: 'p.isCovered = false',
    caughtBy: 'function: the error of an all stands for each of its refusals',
    symptom: /the problem of result/,
  },
  {
    what: 'the slice after a stalled one gets all slots',
    file: `${GO}/fanout.go`,
    from: 'max(1, free)',
    to: 'part.Concurrency',
    caughtBy: 'fan-outs: the next slice gets the slots that a straggler leaves',
    symptom: /to be undefined/,
  },
  {
    what: "a result's schema is checked against today's clock in a replay",
    file: `${CLIENT}/typed-workflows/replay/settlement.ts`,
    from: 'safeValidate(schema, read, validAtMs)',
    to: 'safeValidate(schema, read, [])',
    caughtBy: 'values: an input and a result that have expired block neither a replay nor a refund',
    symptom: /the workflow is stuck: .*it has expired/,
  },
];
