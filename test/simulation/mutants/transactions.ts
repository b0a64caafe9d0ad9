// Mutants in how transactions are driven, and in the rules of their patterns.

import type { Mutant } from './types.ts';

const CALLS_TOO_EARLY = "from '../../../test/simulation/mutants/calls-too-early.ts';\n";

export const TRANSACTION_MUTANTS: readonly Mutant[] = [
  {
    name: 'callBeforeCommit',
    level: 'replica',
    what: 'branches are called when a submit is proposed, not when it is applied',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/scheduler/scheduler.ts',
        replace: 'import { SlotMap }',
        by: `import { createdBeforeCommit } ${CALLS_TOO_EARLY}import { SlotMap }`,
      },
      {
        file: 'engine/scheduler/scheduler.ts',
        replace: '  explain(gid: string): Explanation {',
        by: `  onProposed(command) {
    if (!this.#leading) return;
    const at = { timeMs: this.#deps.logTimeNowMs(), term: this.#term };
    const created = createdBeforeCommit(command, this.#deps.patterns, at);
    if (created !== undefined && !this.#isKnown(created.definition.gid)) this.#start(created, false);
  }

  explain(gid: string): Explanation {`,
      },
      {
        file: 'engine/replica/replica.ts',
        replace: 'this.raft.propose(command, sizeOfCommand(command), priority, done)',
        by: '(this.scheduler.onProposed(command), this.raft).propose(command, sizeOfCommand(command), priority, done)',
      },
    ],
  },
  {
    name: 'compensateBeforeDecision',
    level: 'replica',
    what: 'compensations run when the decision to roll back is proposed, not when it is applied',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/scheduler/driver.ts',
        replace: 'import { type CallGates, Calls }',
        by: `import { abortedBeforeDecision } ${CALLS_TOO_EARLY}import { type CallGates, Calls }`,
      },
      {
        file: 'engine/scheduler/driver.ts',
        replace: '    return this.#propose(run, withKeyChanges(command, keys), nowMs);\n',
        by: `    const againMs = this.#propose(run, command, nowMs);
    if (run.outstanding?.command === command && record.decision?.to === 'aborting') {
      const pattern = this.#deps.patterns[run.transaction.definition.kind];
      run.transaction = abortedBeforeDecision(run.transaction, record.results, record.decision);
      this.#calls.start(run, pattern, pattern.next(run.transaction, nowMs, run).call, nowMs);
    }
    return againMs;
`,
      },
    ],
  },
  {
    name: 'dropHeldOnTimer',
    level: 'replica',
    what: 'results whose holding time is over are lost instead of proposed',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/scheduler/driver.ts',
        replace: '    run.outstanding = outstanding;\n',
        by: "    run.outstanding = outstanding;\n    if (command.kind === 'advance' && !run.isDeciding) return undefined;\n",
      },
    ],
  },
  {
    name: 'ignoreLease',
    level: 'replica',
    what: 'calls are made without the dispatch lease',
    knownSeed: 42,
    edits: [
      {
        file: 'engine/scheduler/calls.ts',
        replace: 'return !this.#paused && this.#deps.lease();',
        by: 'return true;',
      },
    ],
  },
  {
    name: 'compensateOnlyRecorded',
    level: 'replica',
    what: 'after a takeover, what the old leader may have started is forgotten',
    knownSeed: 21,
    edits: [
      {
        file: 'engine/patterns/saga-compensation.ts',
        replace: 'view.pending.drivenSinceAccepted',
        by: 'view.pending !== undefined',
      },
      {
        file: 'engine/patterns/saga.ts',
        replace: '(isActionRow(row) ? row - 1 : undefined)',
        by: '(isActionRow(row) ? undefined : undefined)',
      },
    ],
  },
  {
    name: 'decideSucceedEarly',
    level: 'replica',
    what: 'a saga succeeds when all but the last action have',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/patterns/saga-next.ts',
        replace: "(row) => effectiveStatus(view, row) === 'succeed')",
        by: "(row) => effectiveStatus(view, row) === 'succeed' || (view.stepCount > 1 && row === actionRow(view.stepCount - 1)))",
      },
      {
        file: 'engine/patterns/saga.ts',
        replace: "!isActionRow(row) || status === 'succeed'",
        by: "!isActionRow(row) || status === 'succeed' || row === state.branches.length - 1",
      },
    ],
  },
  {
    name: 'startAfterOnePredecessor',
    level: 'replica',
    what: 'a step begins when one of the steps before it has succeeded, not all',
    knownSeed: 12,
    edits: [
      {
        file: 'engine/patterns/saga-next.ts',
        replace: 'if (isRunnable(view, step, succeeded)) candidates',
        by: 'if (isRunnable(view, step, succeeded) || view.predecessors[step]?.some(succeeded)) candidates',
      },
    ],
  },
  {
    name: 'resubmitReruns',
    level: 'replica',
    what: 'a repeated submit starts the rows from the beginning',
    knownSeed: 4,
    edits: [
      {
        file: 'engine/execution/submit.ts',
        replace: '      return rejected ?? tryAgain(context, stored);\n',
        by: '      return rejected ?? create(context, input, defaults, true, stored);\n',
      },
      {
        file: 'engine/execution/submit.ts',
        replace: 'return rejectionOfRepeat(input, stored) ?? success(stored);',
        by: 'return rejectionOfRepeat(input, stored) ?? create(context, input, defaults, true, stored);',
      },
    ],
  },
  {
    name: 'timeoutAfterSubmit',
    level: 'replica',
    what: 'a TCC or XA that is submitted still times out, though some branches are confirmed',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/patterns/two-phase-next.ts',
        replace: "    case 'submitted':\n    case 'aborting':\n      return drive",
        by: `    case 'submitted':
      if (nowMs >= timeoutOf(transaction).atMs) {
        return decide(uncommittedResults, { to: 'aborting', reason: 'late', compensate: [] });
      }
      return drive(view, uncommittedResults, nowMs);
    case 'aborting':
      return drive`,
      },
      {
        file: 'engine/patterns/two-phase.ts',
        replace: "state.status !== 'prepared' || timeMs",
        by: 'timeMs',
      },
    ],
  },
  {
    name: 'registerAfterDecision',
    level: 'replica',
    what: 'branches are added in any status',
    knownSeed: 6,
    edits: [
      {
        file: 'engine/patterns/two-phase-requests.ts',
        replace: "  if (stored.state.status !== 'prepared') return undefined;\n",
        by: '',
      },
    ],
  },
  {
    name: 'cancelAfterTakeover',
    level: 'replica',
    what: 'a TCC or XA that is submitted is rolled back by the next leader',
    knownSeed: 5,
    edits: [
      {
        file: 'engine/patterns/two-phase-next.ts',
        replace: "    case 'submitted':\n    case 'aborting':\n      return drive",
        by: `    case 'submitted':
      if (!pending.drivenSinceAccepted) {
        return decide(uncommittedResults, { to: 'aborting', reason: 'taken over', compensate: [] });
      }
      return drive(view, uncommittedResults, nowMs);
    case 'aborting':
      return drive`,
      },
      {
        file: 'engine/patterns/two-phase.ts',
        replace:
          "if (state.status !== 'prepared' || timeMs < timeoutOf(transaction).atMs) return undefined;",
        by: "if (state.status !== 'submitted' && timeMs < timeoutOf(transaction).atMs) return undefined;",
      },
    ],
  },
  {
    name: 'commitBeforeSubmit',
    level: 'replica',
    what: 'the first branch of a TCC or XA is confirmed while the transaction is prepared',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/patterns/two-phase-next.ts',
        replace: `      return {
        call: [],
        record: undefined,
        waitUntilMs: atMs,`,
        by: `      const call = rowsInOrder(view.phases, transaction.definition, view.phases.forward).slice(0, 1);
      if (pending.inflight.size > 0) call.pop();
      return {
        call,
        record: undefined,
        waitUntilMs: atMs,`,
      },
    ],
  },
  {
    name: 'confirmAllButOne',
    level: 'replica',
    what: 'a TCC or XA ends before the last of its branches is called',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/patterns/two-phase-next.ts',
        replace: 'for (const row of rows) {',
        by: 'for (const row of rows.length > 1 ? rows.slice(0, -1) : rows) {',
      },
      {
        file: 'engine/patterns/two-phase.ts',
        replace: "branch.op !== op || state.branches[row]?.status === 'succeed'",
        by: 'branch.op !== op || state.branches[row] !== undefined',
      },
    ],
  },
  {
    name: 'deliverWithoutCheckBack',
    level: 'replica',
    what: 'a message is sent at its timeout, and nobody is asked',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/patterns/msg-next.ts',
        replace:
          "  return { ...waiting('the response of query_prepared'), call: [CALLBACK_ROW] };\n",
        by: "  return decide(view, { to: 'submitted' });\n",
      },
      {
        file: 'engine/patterns/msg.ts',
        replace: "return checkBack === 'succeed' ? decision : undefined;",
        by: "return checkBack === 'succeed' || checkBack === 'prepared' ? decision : undefined;",
      },
    ],
  },
  {
    name: 'ignoreCheckBackFailure',
    level: 'replica',
    what: 'a message is sent whatever `query_prepared` answers',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/patterns/msg-next.ts',
        replace: "return decide(view, { to: 'failed', reason: checkBackReason(view) });",
        by: "return decide(view, { to: 'submitted' });",
      },
      {
        file: 'engine/patterns/msg.ts',
        replace: "return checkBack === 'succeed' ? decision : undefined;",
        by: "return checkBack === 'succeed' || checkBack === 'failed' ? decision : undefined;",
      },
    ],
  },
  {
    name: 'ignoreDelay',
    level: 'replica',
    what: 'a message is sent before its time',
    knownSeed: 6,
    edits: [
      {
        file: 'engine/patterns/msg-next.ts',
        replace: 'const deliverMs = deliverAtMs(transaction);',
        by: 'const deliverMs = undefined;',
      },
    ],
  },
  {
    name: 'staleTopic',
    level: 'replica',
    what: 'a subscription counts three seconds after it was made (docs/internals/protocol.md §12.10)',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/execution/topics.ts',
        replace: 'subscribers.set(name, topics.load(name)?.subscribers ?? []);',
        by: 'subscribers.set(name, topics.stale(name));',
      },
      {
        file: 'engine/execution/topics.ts',
        replace: '  subscribersOf(name: string)',
        by: `  stale(name) {
    const { subscribers = [], updateTimeMs } = this.load(name) ?? {};
    return updateTimeMs > this.#timeMs - 3_000 && subscribers.length > 1 ? subscribers.slice(0, -1) : subscribers;
  }
  subscribersOf(name: string)`,
      },
    ],
  },
  {
    name: 'callbackTwice',
    level: 'replica',
    what: 'a workflow is called back while a callback runs',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/patterns/dtm-workflow.ts',
        replace: 'if (pending.inflight.has(CALLBACK_ROW)) {',
        by: 'if (pending.inflight.size > 1) {',
      },
    ],
  },
  {
    name: 'callbackWithoutLease',
    level: 'replica',
    what: 'progress does not keep the callback of a workflow away (docs/internals/protocol.md §12.8)',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/patterns/dtm-workflow-requests.ts',
        replace: "const postponed = postponeCallback(stored, timeMs, 'progress');",
        by: 'const postponed = stored;',
      },
    ],
  },
  {
    name: 'workflowRecordOverwritten',
    level: 'replica',
    what: 'the last result of a step stands, not the first',
    knownSeed: 18,
    edits: [
      {
        file: 'engine/patterns/dtm-workflow-requests.ts',
        replace:
          'if (isSame && hasPayload(stored, known, payload)) return { result: success(stored) };',
        by: `if (isSame && hasPayload(stored, known, payload)) return { result: success(stored) };
    const { definition } = stored;
    const payloads = definition.payloads.map((bytes, at) => (at === known.payload ? payload : bytes));
    const after = { ...stored, definition: { ...definition, payloads } };
    if (timeMs >= 0) return { result: success(stored), after };`,
      },
    ],
  },
];
