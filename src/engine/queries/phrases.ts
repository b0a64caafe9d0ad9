// The phrases for explaining to an operator what a transaction waits for (explanation.ts).

import type { WorkType } from '../queues/index.ts';
import {
  ALL_STEPS,
  type BranchDefinition,
  parseServiceUrl,
  type TransactionType,
} from '../transaction/index.ts';
import type { NamedEffect } from './named-effects.ts';

export const TYPE_NAMES: Readonly<Record<TransactionType, string>> = {
  saga: 'saga',
  tcc: 'TCC transaction',
  xa: 'XA transaction',
  msg: 'message',
  workflow: 'workflow',
};

/** Names a branch row (docs/reference/glossary.md), such as "compensation 02". */
export function rowName(branch: BranchDefinition | undefined): string {
  if (branch === undefined) return 'a call';
  if (branch.op === 'msg') return 'the check-back';
  if (branch.op === 'callback') return 'the callback';
  if (branch.op === 'resume') return 'its program';
  return `${branch.op === 'compensate' ? 'compensation' : branch.op} ${branch.branchId}`;
}

const EFFECTS_NAMED_MAX = 5;

/** A sentence with a leading space, or nothing. `ownGid` is left out. */
export function effectsText(ownGid: string, effects: readonly NamedEffect[]): string {
  if (effects.length === 0) return '';
  const named = effects
    .slice(0, EFFECTS_NAMED_MAX)
    .map(
      ({ gid, step, stepName = step, state }) =>
        `${step === ALL_STEPS ? 'steps' : stepName}${gid === ownGid ? '' : ` of ${gid}`} (${state.replace('_', ' ')})`,
    );
  return ` Not undone: ${named.join(', ')}${effects.length > named.length ? ' and more' : ''}.`;
}

const SUCCESS = 'the service responds with a success';
const REACHED = 'the service can be reached';

/** For each error kind, what the call did and what would fix it. */
const ERRORS: Readonly<Record<string, readonly [string, string]>> = {
  timeout: ['did not respond in time', 'the service responds within the request timeout'],
  connect_timeout: ['took no connection in time', REACHED],
  connection_refused: ['refused the connection', 'the service listens there'],
  connection_lost: ['lost its connection', SUCCESS],
  dns: ['was not found by its name', 'the name of the host can be resolved'],
  unreachable: ['had no route', REACHED],
  tls: ['failed to set up TLS', 'the nodes and the service accept the certificates of each other'],
  egress_denied: [
    'was forbidden by the egress policy',
    'the policy allows the call or the URL is corrected',
  ],
  bad_answer: ['sent an unusable response', SUCCESS],
  invalid_call: ['could not be sent', 'an operator corrects the call or marks it as done'],
  no_access_token: ['got no OAuth 2 access token', 'the token endpoint issues one'],
  exception: ['threw an error', 'the program or what it depends on is fixed'],
  lease_lost: [
    'ended without a result, because its worker crashed or blocked',
    'a worker gets through it, or the workflow is aborted',
  ],
  no_receipt: [
    'reported a success without a receipt',
    'its gateway forwards the header Assent-Barrier, and an operator retries it. If the service has no SDK of Assent, an operator records the success ("assent txn resolve"), and the program lists the service in its client as one without receipts',
  ],
  outcome_unknown: [
    'has an unknown outcome, and cannot be repeated safely',
    'an operator asks the provider, and records the outcome as succeeded, refused or not-done',
  ],
  payment_overdue: [
    'is pending at the provider, and overdue',
    'the provider decides and its webhook is forwarded, or an operator asks the provider and records the outcome ("assent txn resolve")',
  ],
  refund_rejected: [
    'was rejected by the provider',
    'an operator removes the cause and records the outcome as not-done, or moves the money by hand and records it as succeeded ("assent txn resolve")',
  ],
  crashes_worker: [
    'crashed or blocked its worker, also when it ran apart from other suspects',
    'the program is fixed, or the workflow is aborted',
  ],
  nondeterminism: [
    'found that the code does not match the recorded steps',
    'matching code is deployed, or the workflow is aborted',
  ],
  ongoing: ['had not finished', 'the service has finished its work'],
  refused: [
    'must not fail, but responded that it failed',
    `${SUCCESS} or an operator marks the call as done`,
  ],
};

/** For a call without a receipt that is not parked, and so needs no operator. */
const RECEIPT_ARRIVES =
  'a response has the header Assent-Barrier. A gateway may have responded in place of the service, so the work may not be done. A service without an SDK of Assent must be listed in the client as one without receipts';

export function errorTexts(
  errorKind: string,
  target: string,
  isRetried: boolean,
): { readonly what: string; readonly fix: string } {
  const registry = errorKind === 'dns' ? parseServiceUrl(target)?.registry : undefined;
  if (registry !== undefined && registry !== 'direct' && registry !== 'dapr') {
    return {
      what: 'had no known instance',
      fix: 'the nodes find an instance of the service in its registry ("assent target show")',
    };
  }
  if (errorKind.startsWith('http_'))
    return { what: `returned ${errorKind.slice(5)}`, fix: 'the service returns 200' };
  if (errorKind.startsWith('grpc_'))
    return { what: `returned ${errorKind.slice(5).toUpperCase()}`, fix: 'the service returns OK' };
  const [what, fix] = ERRORS[errorKind] ?? ['gave no result', SUCCESS];
  return { what, fix: isRetried && errorKind === 'no_receipt' ? RECEIPT_ARRIVES : fix };
}

/** These patterns match the reasons that transaction/texts.ts makes. */
const ROLLBACKS: readonly (readonly [RegExp, string])[] = [
  [/^url:|^fail message lost$/, 'a service refused it'],
  [/^Timeout after \d+ seconds$/, 'its time was up'],
  [/^RetryCount is greater/, 'it reached its retry limit'],
  [/^aborted by /, 'it was aborted'],
  [/^cancelled/, 'it was cancelled'],
  [/^refused: /, 'a service refused it'],
  [/^exhausted: /, 'a step reached its retry limit'],
  [/^failed: /, 'its program or a child has failed'],
  [/^Not submitted within/, 'it was never submitted'],
];

/**
 * Summarizes a rollback reason without quoting any text from a client or a service. Undefined for
 * an unknown reason.
 */
export function rollbackText(reason: string): string | undefined {
  return ROLLBACKS.find(([pattern]) => pattern.test(reason))?.[1];
}

const UNITS = [
  ['days', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

export function spanText(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['s', 1_000];
  return `${Math.max(1, Math.round(ms / unitMs))} ${unit}`;
}

export function quoted(name: string | undefined): string {
  return name === undefined ? '' : ` ${JSON.stringify(name)}`;
}

/** The repair of a stored check-back whose address is a barrier's name, for which no worker polls. */
export function readdressingText(kind: WorkType['kind'], name: string): string | undefined {
  return kind === 'workflow' || name.startsWith('db:')
    ? undefined
    : `an operator replaces that name by the id of its database, with "assent txn edit" (docs/reference/queues.md, "A check-back for a barrier's name")`;
}
