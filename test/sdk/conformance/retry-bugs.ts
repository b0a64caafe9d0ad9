// Planted bugs in messages and starts on commit, in retried tries and in late retries.

import type { Bug } from './bugs.ts';

export const RETRY_BUGS: readonly Bug[] = [
  {
    what: 'an id is not claimed, so a retry commits again',
    file: 'src/client/barrier/outbox.ts',
    from: '  if (found.earlier !== undefined) throw new IdTakenError(identity.gid);\n',
    to: '',
    caughtBy: 'orders: of a message on commit outside a handler',
    symptom: /the effects are msg,msg/,
  },
  {
    what: 'an id ignores a two-phase message that has committed',
    file: 'src/client/barrier/outbox.ts',
    from: "kind === 'message' ?",
    to: 'false ?',
    caughtBy: 'on commit: an id under which a two-phase message has committed is done',
    symptom: /'done' to be 'repeated'/,
  },
  {
    what: 'a failed commit is aborted without asking the barrier',
    file: 'src/client/transactions/on-commit.ts',
    from: 'await this.#options.barrier.queryPrepared(this.#own);',
    to: "throw new FailureError('a guess');",
    caughtBy: 'chaos: every committed order runs once, no other order runs, and no id is used up',
    symptom: /lost commit response/,
  },
  {
    what: "a handler takes another transaction's id for its own success",
    file: 'src/client/transactions/on-commit.ts',
    from: 'if (isInHandler) throw error;',
    to: '',
    caughtBy:
      'on commit: in a handler, an id that another transaction has sent is no success and no refusal',
    symptom: /status: 500/,
  },
  {
    what: 'a handle does not wait for its start',
    file: 'src/client/transactions/prepared-start.ts',
    from: '#hasStarted = false;',
    to: '#hasStarted = true;',
    caughtBy:
      'on commit: a handle never reports the result of a saga that took its gid after the prepare',
    symptom: /property "problem"/,
  },
  {
    what: 'pruning ignores the attempt of an id',
    file: 'src/client/barrier/prune.ts',
    from: '[...parents, gid, ...own.map((attempt) => attempt.gid)]',
    to: '[...parents, gid]',
    caughtBy: 'pruning: an id is kept while the cluster needs its attempt',
    symptom: /'done' to be 'repeated'/,
  },
  {
    what: 'a try is retried without a declaration',
    file: 'src/client/transactions/tcc-xa.ts',
    from: "flagOf(branch.barrier ?? call.requireReceipt, 'barrier') !== true",
    to: 'false',
    caughtBy: 'retries: a try that is not declared is sent once',
    symptom: /the response to tcc/,
  },
  {
    what: 'a try is retried at a route that has sent no receipt',
    file: 'src/client/transactions/try-retries.ts',
    from: 'let hasHandler = false;',
    to: 'let hasHandler = true;',
    caughtBy: 'receipts: a try at an unknown route is not retried after a 504',
    symptom: /the response to tcc/,
  },
  {
    what: 'a compensated action counts as a success',
    file: 'src/client/barrier/late-calls.ts',
    from: 'if (!isCompensated) return;',
    to: 'return;',
    caughtBy: 'retries: a late saga whose debit was compensated credits nothing',
    symptom: /rolled-back/,
  },
];
