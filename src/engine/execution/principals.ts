// Records a transaction's principals: the identities that have defined its calls to services. A
// call's signature names them all, and a service's configured credentials are sent only if all of
// them may use those.
//
// Invariants
//   PR1. Principals come from the actor (the authenticated identity) that the leader has checked,
//        never from a request's fields.
//   PR2. Whoever adds or changes a call, or submits a prepared one, becomes a principal.
//   PR3. A transaction whose creator is not known never gets a principal, so nobody can adopt it.
//   PR4. An operator's repair adds no principal. Only an admin can change a call, or record a
//        response that calls take inputs from, and an admin could issue itself any token anyway.
//   PR5. Whoever has subscribed a URL to a topic is a principal of the calls to it, and of no
//        others. An admin who subscribes does not become one, for the reason in PR4.

import type { Actor } from '../commands/index.ts';
import type { RequestOutcome } from '../patterns/index.ts';
import {
  type Transaction,
  type TransactionDefinition,
  type TransactionOptions,
  withRemoteRows,
} from '../transaction/index.ts';

export const PRINCIPALS_MAX = 16;
/** Stands for all principals beyond the limit. None of these three is a valid token name. */
const TOO_MANY = ':too-many';
const ANONYMOUS = ':anonymous';
const ADMIN = ':admin';

export interface AuthorContext {
  readonly actor?: Actor | undefined;
  /** For a prepared start, those of its message, which stand in for the actor. */
  readonly principals?: readonly string[] | undefined;
}

/** Other kinds of identity get a prefix, so that none can take the name of a token. */
function principalOf(actor: Actor | undefined): string {
  if (actor === undefined || actor.method === 'anonymous') return ANONYMOUS;
  return actor.method === 'token' ? actor.name : `${actor.method}:${actor.name}`;
}

export function initialPrincipals({
  actor,
  principals,
}: AuthorContext): readonly string[] | undefined {
  if (principals !== undefined) return principals;
  const principal = principalOf(actor);
  return principal === ANONYMOUS ? undefined : [principal];
}

/** The principal that a topic stores with a new subscription. Undefined if it is not known. */
export function subscribingPrincipal(context: AuthorContext): string | undefined {
  const [principal] = initialPrincipals(context) ?? [];
  return principal !== undefined && context.actor?.roles.includes('admin') ? ADMIN : principal;
}

/**
 * Groups a message's branch rows (its calls, by index) by the principal that has subscribed their
 * URL (PR5). `authors` has each row with its `subscribingPrincipal`.
 */
export function subscribedRows(
  authors: readonly (readonly [row: number, by: string | undefined])[],
): TransactionOptions['subscribedBy'] {
  if (authors.every(([, by]) => by === ADMIN)) return undefined;
  const rowsBy = new Map<string, number[]>();
  for (const [row, by = ANONYMOUS] of authors) {
    const rows = rowsBy.get(by) ?? [];
    rows.push(row);
    if (by !== ADMIN) rowsBy.set(by, rows);
  }
  return [...rowsBy];
}

/** Adds the actor to the principals. Returns the same array if it is among them already. */
export function principalsWithActor(
  { options: { principals } }: TransactionDefinition,
  { actor }: AuthorContext,
): readonly string[] | undefined {
  const principal = principalOf(actor);
  if (principals === undefined || principals.includes(principal)) return principals;
  if (principals.length > PRINCIPALS_MAX) return principals;
  return [...principals, principals.length === PRINCIPALS_MAX ? TOO_MANY : principal];
}

/**
 * Makes the actor a principal if the request changes the transaction's definition. A duplicate
 * request does not.
 */
export function withAuthorRecorded(
  context: AuthorContext,
  stored: Transaction | undefined,
  outcome: RequestOutcome,
): RequestOutcome {
  const { after } = outcome;
  if (after === undefined || after.definition === stored?.definition) return outcome;
  const { definition, state } = after;
  const principals = principalsWithActor(definition, context);
  if (principals === undefined || principals === definition.options.principals) return outcome;
  const options = { ...definition.options, principals };
  return { ...outcome, after: { definition: { ...definition, options }, state } };
}

/** Marks the calls that a client on another machine has added to a stored transaction. */
export function withOriginRecorded(
  { actor }: AuthorContext,
  stored: Transaction | undefined,
  outcome: RequestOutcome,
): RequestOutcome {
  const { after } = outcome;
  if (actor?.isRemote !== true || stored === undefined || after === undefined) return outcome;
  const { branches } = after.definition;
  const isNewCall = (row: number): boolean =>
    ![stored.definition.branches[row]?.url, ''].includes(branches[row]?.url);
  const definition = withRemoteRows(after.definition, [...branches.keys()].filter(isNewCall));
  return { ...outcome, after: { definition, state: after.state } };
}
