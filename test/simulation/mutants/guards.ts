// Mutants of guards that the simulator does not reach: the release after a restore, who gets in, and fair shares
// of a port. Each names the unit test that must fail with it (guards.test.ts).

import { BORROWING_GUARD_MUTANTS } from './borrowing.ts';
import { DURABLE_GUARD_MUTANTS } from './durable.ts';
import { FAMILY_GUARD_MUTANTS } from './family.ts';
import { KEYED_GUARD_MUTANTS } from './keyed.ts';
import { SLEEPER_GUARD_MUTANTS } from './sleepers.ts';
import type { Variation } from './types.ts';
import { WORKFLOW_OPERATING_MUTANTS } from './workflow-operating.ts';

export interface GuardMutant extends Variation {
  /** What is wrong then. */
  readonly what: string;
  /** Below test/. */
  readonly testFile: string;
  /** A regular expression for the name of the test. */
  readonly testName: string;
}

const RESTORED = 'unit/engine/backup/recovery.test.ts';
const LOCAL = 'unit/server/access/local-admins.test.ts';
const PEER = 'unit/server/peer/secrets.test.ts';
const SHARES = 'unit/server/listener/fair-shares.test.ts';

export const GUARD_MUTANTS: readonly GuardMutant[] = [
  ...DURABLE_GUARD_MUTANTS,
  ...FAMILY_GUARD_MUTANTS,
  ...KEYED_GUARD_MUTANTS,
  ...WORKFLOW_OPERATING_MUTANTS,
  ...BORROWING_GUARD_MUTANTS,
  ...SLEEPER_GUARD_MUTANTS,
  {
    name: 'releaseHoldsNothing',
    what: 'the end of a quarantine lets every inherited transaction continue',
    testFile: RESTORED,
    testName: 'takes a lost branch, which then follows the submit',
    edits: [
      {
        file: 'engine/backup/recovery.ts',
        replace: 'await this.#holdUncertain(requester)',
        by: 'undefined',
      },
    ],
  },
  {
    name: 'clientSubmitsHeld',
    what: "a client's submit decides a transaction that waits for its release",
    testFile: RESTORED,
    testName: 'without its own release',
    edits: [
      {
        file: 'engine/execution/submit.ts',
        replace: '  if (stored !== undefined && isHeld(stored) && !isRescue) return HELD_ERROR;\n',
        by: '',
      },
    ],
  },
  {
    name: 'acceptBareSubmit',
    what: 'a restored cluster takes a submit whose prepare is lost for an empty transaction',
    testFile: RESTORED,
    testName: 'refuses the bare submit of a tcc',
    edits: [
      {
        file: 'engine/execution/submit.ts',
        replace: 'hasWork || restorePointOf(state) === undefined',
        by: 'true',
      },
    ],
  },
  {
    name: 'trustEveryLocalUser',
    what: 'every user of the machine is an admin',
    testFile: LOCAL,
    testName: 'trusts root and the user of the node',
    edits: [
      {
        file: 'server/access/socket-owners.ts',
        replace: 'uid === 0 || uid === this.#ownUid',
        by: 'true',
      },
    ],
  },
  {
    name: 'trustLoopback',
    what: 'a loopback address is enough to be an admin',
    testFile: LOCAL,
    testName: 'is no admin, but may use the open routes',
    edits: [
      {
        file: 'server/access/local-admins.ts',
        replace: "security.localAdmins === 'all'",
        by: 'true',
      },
    ],
  },
  {
    name: 'admitWithoutSecret',
    what: 'any cluster that reaches a waiting node can take it',
    testFile: PEER,
    testName: 'from nearby',
    edits: [
      {
        file: 'server/peer/secrets.ts',
        replace: 'trust.isSecretOptional && (isLocalOrSeed || trust.isCertified)',
        by: 'true',
      },
    ],
  },
  {
    name: 'oneAddressKeepsPort',
    what: 'an address that has filled a port keeps all its connections',
    testFile: SHARES,
    testName: 'is shared evenly',
    edits: [
      {
        file: 'server/listener/listening.ts',
        replace: 'this.#shares.evictableFor(client)',
        by: 'new Set<Socket>()',
      },
    ],
  },
  {
    name: 'handshakesAllAtOnce',
    what: 'a flood of TLS handshakes runs in one turn of the thread that sends heartbeats',
    testFile: SHARES,
    testName: 'do not wait behind a flood',
    edits: [
      {
        file: 'server/tls/handshake-pacer.ts',
        replace: 'if (this.#starts >= startsMax) break;',
        by: '',
      },
    ],
  },
];
