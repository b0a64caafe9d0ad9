// Client requests on message topics: subscribe, unsubscribe, delete and list.
//
// Source: docs/internals/protocol.md §1.4, §6. dtm lists topics as key-value entries of the category
// `topics`.

import type { OperationRequest } from '../../engine/commands/index.ts';
import { REMARK_BYTES_MAX, SUBSCRIBER_URL_BYTES_MAX } from '../../engine/execution/index.ts';
import type { Coordinator, TopicFilter } from '../../engine/operations/index.ts';
import type { TopicPage } from '../../engine/state/index.ts';
import type { Egress } from '../egress/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { invalidReply, operationReply, type Reply, readReply } from '../listener/reply.ts';
import { checkAllowed } from './allowed-urls.ts';
import { checkBytes } from './input-limits.ts';
import type { RequestsOptions } from './transaction-requests.ts';
import { checkBranchUrl, printable } from './validation.ts';

const NAME_BYTES_MAX = 256;
const POSITION_LENGTH_MAX = 1_024;
const CONTROL = /[\p{Cc}\p{Cs}]/u;

function checkName(topic: string): void {
  if (Buffer.byteLength(topic) > NAME_BYTES_MAX || CONTROL.test(topic)) {
    throw new InvalidRequestError(
      `topic must be at most ${NAME_BYTES_MAX} bytes without control characters, got ${printable(topic)}`,
    );
  }
}

export class TopicRequests {
  readonly #options: RequestsOptions;
  readonly #egress: Egress;

  constructor(options: RequestsOptions, egress: Egress) {
    this.#egress = egress;
    this.#options = options;
  }

  /** @throws InvalidRequestError */
  subscribe(
    coordinator: Coordinator,
    raw: { readonly topic: string; readonly url: string; readonly remark: string },
  ): Promise<Reply> {
    this.checkSubscription(raw, coordinator);
    const { topic, url, remark } = raw;
    return this.#execute(coordinator, { kind: 'subscribe', topic, url, remark });
  }

  /** @throws InvalidRequestError */
  checkSubscription(
    { topic, url, remark }: Parameters<TopicRequests['subscribe']>[1],
    client: Pick<Coordinator, 'isRemote'>,
  ): void {
    checkTopicAndUrl(topic, url);
    checkName(topic);
    // Rejects a URL that cannot be called, because a message to this topic would never finish.
    checkBranchUrl(url, undefined, 'url');
    checkAllowed(this.#egress.forClient(client), url, 'url');
    checkBytes('remark', Buffer.byteLength(remark), REMARK_BYTES_MAX);
  }

  /** @throws InvalidRequestError */
  unsubscribe(
    coordinator: Coordinator,
    raw: { readonly topic: string; readonly url: string },
  ): Promise<Reply> {
    const { topic, url } = raw;
    checkTopicAndUrl(topic, url);
    checkName(topic);
    return this.#execute(coordinator, { kind: 'unsubscribe', topic, url });
  }

  /** @throws InvalidRequestError */
  async deleteTopic(coordinator: Coordinator, topic: string): Promise<Reply> {
    if (topic === '') return invalidReply('empty topic');
    checkName(topic);
    return this.#execute(coordinator, { kind: 'deleteTopic', topic });
  }

  /** Lists topics by name. An empty `filter.name` selects all. */
  async list(coordinator: Coordinator, filter: TopicFilter): Promise<Reply<TopicPage>> {
    checkName(filter.name);
    if (filter.position.length > POSITION_LENGTH_MAX) {
      return invalidReply('position must be the next_position of an earlier response');
    }
    return readReply(await coordinator.topics(filter));
  }

  async #execute(coordinator: Coordinator, request: OperationRequest): Promise<Reply> {
    const outcome = await coordinator.execute(request, this.#options.operationTimeoutMs);
    return operationReply(outcome, '');
  }
}

/** The first two error messages match dtm's. */
function checkTopicAndUrl(topic: string, url: string): void {
  if (topic === '') throw new InvalidRequestError('empty topic');
  if (url === '') throw new InvalidRequestError('empty url');
  checkBytes('url', Buffer.byteLength(url), SUBSCRIBER_URL_BYTES_MAX);
}
