// Mutants that show only when a service is paused or dead, or two runs of a workflow compete.

import type { Mutant } from './types.ts';

export const TARGET_MUTANTS: readonly Mutant[] = [
  {
    name: 'failHeldWait',
    level: 'targets',
    what: 'a wait that runs out on a paused target is answered with FAILURE',
    knownSeed: 50,
    edits: [
      {
        file: 'server/dtm/wait-reply.ts',
        replace: "  if (kind === 'timedOut' || because.kind === 'running') return undefined;\n",
        by: '',
      },
      {
        file: 'server/dtm/wait-reply.ts',
        replace: "reply.kind === 'failure' && goesForward",
        by: 'false',
      },
    ],
  },
  {
    name: 'writeDespitePause',
    level: 'targets',
    what: 'a call that was admitted before a pause is still written after it',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/targets/throttle.ts',
        replace: 'if (rulesVersion === this.#rulesVersion) return true;',
        by: 'return true;',
      },
    ],
  },
  {
    name: 'routeWithoutPathRules',
    level: 'targets',
    what: 'a route that exists already does not learn of the pause of its path',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/targets/route-table.ts',
        replace: '      route.gates = this.#gatesOf(route.route);\n',
        by: '',
      },
    ],
  },
  {
    name: 'uncappedBacklog',
    level: 'targets',
    what: 'a dead service gets new transactions without a limit',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/execution/creation.ts',
        replace: 'rejectionIfOverloaded(context, created.definition)',
        by: 'undefined',
      },
    ],
  },
  {
    name: 'alertBeforeCommit',
    level: 'targets',
    what: 'the message of an alert is sent before it is committed',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/alerts/manager.ts',
        replace: '!this.#unrecorded.has(alert.id)',
        by: 'true',
      },
    ],
  },
  {
    name: 'forgetInheritedAlert',
    level: 'targets',
    what: 'a new leader never ends an alert that its predecessor has opened',
    knownSeed: 2,
    edits: [
      {
        file: 'engine/alerts/manager.ts',
        replace: 'if (alert.endedMs === null && alert.area === undefined)\n        this.#tally',
        by: 'if (false) this.#tally',
      },
    ],
  },
  {
    name: 'stealWorkflowLease',
    level: 'targets',
    what: 'a second run of a workflow gets the lease before it has expired',
    knownSeed: 3,
    edits: [
      {
        file: 'engine/patterns/workflow-lease.ts',
        replace: '  if (timeMs < lease.untilMs) return stored;\n',
        by: '',
      },
    ],
  },
  {
    name: 'unfencedRun',
    level: 'targets',
    what: 'a run of a workflow that has lost its lease can still write',
    knownSeed: 10,
    edits: [
      {
        file: 'engine/patterns/workflow-lease.ts',
        replace: ' && state.lease?.run === run',
        by: '',
      },
    ],
  },
];
