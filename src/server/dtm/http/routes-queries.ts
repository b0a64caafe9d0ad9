// dtm's query routes, `query` and `all`. Also `resetCronTime`, which finds transactions whose next
// retry is far off, and makes them due now.
//
// Source: docs/internals/protocol.md §1.4.

import { type Actor, hasPermission } from '../../../engine/commands/index.ts';
import type { Absence, ListFilter } from '../../../engine/operations/index.ts';
import type { TransactionStatus } from '../../../engine/transaction/index.ts';
import type { Authorizer } from '../../access/index.ts';
import { ConcurrencyLimit } from '../../http/pacing.ts';
import type { Parameters } from '../../http/request-body.ts';
import {
  type ApiResponse,
  replyResponse,
  textResponse,
  valueResponse,
} from '../../http/response.ts';
import { type ApiRequest, type Route, route } from '../../http/route.ts';
import { InvalidRequestError } from '../../listener/errors.ts';
import { readReply } from '../../listener/reply.ts';
import { isTransactionType, type TransactionRequests, validateGid } from '../index.ts';
import { seesPayloads } from './masked-view.ts';
import { rememberedView } from './remembered-view.ts';
import {
  allByGidText,
  estimatedMemoryBytes,
  LISTED_LENGTH_MAX,
  listText,
  queryBytes,
  queryText,
} from './transaction-text.ts';
import type { ViewOptions } from './transaction-view.ts';

export interface QueryRoutesOptions {
  readonly authorizer: { readonly auditThrottle: Pick<Authorizer['auditThrottle'], 'audit'> };
  readonly viewOptions: ViewOptions;
  readonly listLimitMax: number;
  readonly responseBytesMax: number;
  readonly timeoutToFailMs: () => number;
  readonly requests: TransactionRequests;
}

/** The queue limit for each kind of request with limited concurrency. */
const WAITING_MAX = 100;
const POSITION_LENGTH_MAX = 1_024;
const STATUSES: ReadonlySet<string> = new Set([
  'prepared',
  'submitted',
  'aborting',
  'succeed',
  'failed',
] satisfies TransactionStatus[]);

function isStatus(text: string): text is TransactionStatus {
  return STATUSES.has(text);
}

/** Returns undefined if no transaction can match. */
function filterOf(
  parameters: Parameters,
  bounds: Pick<ListFilter, 'limit' | 'bytesMax'>,
): ListFilter | undefined {
  const status = parameters.text('status');
  const type = parameters.text('transType');
  const fromMs = parameters.integer('createTimeStart');
  const toMs = parameters.integer('createTimeEnd');
  const position = parameters.text('position');
  if (position.length > POSITION_LENGTH_MAX) {
    throw new InvalidRequestError('position must be the next_position of an earlier response');
  }
  if (status !== '' && !isStatus(status)) return undefined;
  if (type !== '' && !isTransactionType(type)) return undefined;
  return {
    status: status === '' ? undefined : status,
    type: type === '' ? undefined : type,
    createdFromMs: fromMs === undefined ? undefined : wholeSecond(fromMs),
    createdToMs: toMs === undefined ? undefined : wholeSecond(toMs) + 999,
    position,
    ...bounds,
  };
}

/**
 * The ages of the barrier rows whose message the restore may have lost. A row is older than its
 * prepare by the length of the local transaction, and its age is read some seconds before this query.
 */
function gapView({ beganAgoMs, endedAgoMs }: Absence['restoreGaps'][number]): object {
  return {
    min_age: Math.max(0, Math.floor(endedAgoMs / 1_000) - 5),
    max_age: Math.ceil(beganAgoMs / 1_000) + 3_600,
  };
}

/** dtm truncates to whole seconds and includes both bounds. */
function wholeSecond(timeMs: number): number {
  return Math.floor(timeMs / 1_000) * 1_000;
}

class QueryRoutes {
  readonly #options: QueryRoutesOptions;
  readonly #lists = new ConcurrencyLimit({ concurrencyMax: 2, waitingMax: WAITING_MAX });
  readonly #resets = new ConcurrencyLimit({ concurrencyMax: 1, waitingMax: WAITING_MAX });

  constructor(options: QueryRoutesOptions) {
    this.#options = options;
  }

  async query({ coordinator, parameters, reserveBytes, actor }: ApiRequest): Promise<ApiResponse> {
    const { responseBytesMax } = this.#options;
    const gid = parameters.text('gid');
    if (gid === '') throw new InvalidRequestError('no gid specified');
    const nothing = valueResponse({ branches: [], transaction: null });
    // An invalid gid cannot exist, so it is reported as not found.
    if (validateGid(gid) !== undefined) return nothing;
    const outcome = await coordinator.query(gid);
    if (outcome.remembered) {
      const transaction = rememberedView(gid, outcome.remembered, this.#options.viewOptions);
      return valueResponse({ branches: [], transaction });
    }
    const reply = readReply(outcome);
    if (reply.kind !== 'success') return replyResponse(reply);
    if (reply.value === undefined) {
      const gaps = outcome.absence?.restoreGaps.map(gapView) ?? [];
      if (gaps.length === 0) return nothing;
      return valueResponse({ branches: [], transaction: null, restore_gaps: gaps });
    }
    // `reserveBytes` counts the response against the node's limit on in-flight bytes.
    reserveBytes(queryBytes(reply.value, responseBytesMax));
    // A service (`txn:write` without `payload:read`) cannot list gids, so it may see the payloads
    // of one that it knows. Only a token's gid prefix confines it to its own transactions.
    const isService = hasPermission(actor, 'txn:write') && !hasPermission(actor, 'payload:read');
    const viewOptions = isService ? this.#options.viewOptions : this.#viewFor(actor, gid);
    return textResponse(await queryText(reply.value, viewOptions, responseBytesMax));
  }

  async all(request: ApiRequest): Promise<ApiResponse> {
    const { parameters } = request;
    const gid = parameters.text('gid');
    if (gid !== '') return this.#allByGid(request, gid);
    const limit = parameters.limit(this.#options.listLimitMax);
    const bytesMax = Math.min(this.#options.responseBytesMax, limit * LISTED_LENGTH_MAX);
    const filter = filterOf(parameters, { limit, bytesMax });
    if (filter === undefined) return valueResponse({ next_position: '', transactions: [] });
    return this.#lists.serve(request, () => this.#list(request, filter));
  }

  async #list(
    { coordinator, reserveBytes, actor }: ApiRequest,
    filter: ListFilter,
  ): Promise<ApiResponse> {
    reserveBytes(filter.bytesMax);
    const reply = readReply(await coordinator.list(filter));
    if (reply.kind !== 'success') return replyResponse(reply);
    return textResponse(
      await listText(reply.value, this.#viewFor(actor, 'a list'), filter.bytesMax),
    );
  }

  async resetCronTime(request: ApiRequest): Promise<ApiResponse> {
    const { coordinator, parameters } = request;
    const { timeoutToFailMs, requests } = this.#options;
    const timeoutS = parameters.integer('timeout');
    const afterMs = timeoutS === undefined ? 3 * timeoutToFailMs() : timeoutS * 1_000;
    const limit = parameters.limit(this.#options.listLimitMax);
    const reply = await this.#resets.serve(request, () =>
      requests.resetCronTime(coordinator, afterMs, limit),
    );
    return replyResponse(reply, ({ count, hasRemaining }) =>
      valueResponse({ has_remaining: hasRemaining, succeed_count: count }),
    );
  }

  /** How transactions are rendered for this actor: with payloads, which is audited, or masked. */
  #viewFor(actor: Actor, subject: string): ViewOptions {
    const { viewOptions, authorizer } = this.#options;
    if (hasPermission(actor, 'payload:read'))
      authorizer.auditThrottle.audit(actor, { action: 'payload.read', subject });
    return seesPayloads(actor) ? viewOptions : { ...viewOptions, isMasked: true };
  }

  /** With a gid all other filters are ignored, and `position` comes back as it was sent. */
  async #allByGid(
    { coordinator, parameters, reserveBytes, actor }: ApiRequest,
    gid: string,
  ): Promise<ApiResponse> {
    const { responseBytesMax } = this.#options;
    const position = parameters.text('position').slice(0, POSITION_LENGTH_MAX);
    const nothing = valueResponse({ next_position: position, transactions: null });
    if (validateGid(gid) !== undefined) return nothing;
    const outcome = await coordinator.query(gid);
    if (outcome.remembered) {
      const transaction = rememberedView(gid, outcome.remembered, this.#options.viewOptions);
      return valueResponse({ next_position: position, transactions: [transaction] });
    }
    const reply = readReply(outcome);
    if (reply.kind !== 'success') return replyResponse(reply);
    if (reply.value === undefined) return nothing;
    reserveBytes(estimatedMemoryBytes(reply.value));
    return textResponse(
      await allByGidText(reply.value, position, this.#viewFor(actor, gid), responseBytesMax),
    );
  }
}

export function queryRoutes(options: QueryRoutesOptions): readonly Route[] {
  const routes = new QueryRoutes(options);
  return [
    // The third argument is the priority: under overload, `admission` is rejected first.
    route('GET', 'query', 'admission', (request) => routes.query(request)),
    route('GET', 'all', 'admission', (request) => routes.all(request)),
    route('GET', 'resetCronTime', 'progress', (request) => routes.resetCronTime(request)),
  ];
}
