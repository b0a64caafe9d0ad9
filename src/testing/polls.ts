// The polls of workers in a test cluster. A poll is always open, so it must not count as work or
// as a wait of the application, or time could never be skipped.

import { jsonOf } from '../client/coordinator/http-response.ts';
import type { WorkItem } from '../client/queues/wire.ts';
import { DELIVERY_TIMEOUT_MS } from '../engine/queues/index.ts';
import { CLUSTER_URL, jsonResponse, type ReceivedResponse, type SentRequest } from './messages.ts';
import type { VirtualTime } from './time.ts';

const NO_WORK = jsonResponse(200, { work: [] });

export function isPoll({ url }: Pick<SentRequest, 'url'>): boolean {
  return url.pathname.endsWith('/pollQueue') && url.origin === CLUSTER_URL;
}

/** A poll, or an answer to its work. */
export function isQueueRequest(sent: Pick<SentRequest, 'url'>): boolean {
  const { url } = sent;
  return isPoll(sent) || (url.pathname.endsWith('/answerQueue') && url.origin === CLUSTER_URL);
}

export class Polls {
  /** Set by an exploration. Resolves with whether the item reaches its worker. */
  intercept: ((sent: SentRequest, item: WorkItem) => Promise<boolean>) | undefined;
  readonly #open = new Set<(response: ReceivedResponse) => void>();
  readonly #time: VirtualTime;
  #isClosed = false;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** `forward` sends the poll to the node. */
  serve(sent: SentRequest, forward: () => Promise<ReceivedResponse>): Promise<ReceivedResponse> {
    return new Promise((resolve) => {
      const respond = (response: ReceivedResponse): void => {
        this.#open.delete(respond);
        resolve(response);
      };
      this.#open.add(respond);
      if (!this.#isClosed) void this.#responseTo(sent, forward).then(respond);
      // Without timers, a worker can close only if its polls end.
      else if (jsonOf(String(sent.body))?.['leaving'] === true)
        for (const end of this.#open) end(NO_WORK);
    });
  }

  /** Workers that the test has left open then wait in silence. */
  close(): void {
    this.#isClosed = true;
  }

  async #responseTo(
    sent: SentRequest,
    forward: () => Promise<ReceivedResponse>,
  ): Promise<ReceivedResponse> {
    // At the leader's crash, a follower ends the poll in this way.
    const response = await forward().catch(() => NO_WORK);
    if (response.status !== 200) return response;
    const { work } = JSON.parse(String(response.body)) as { readonly work: readonly WorkItem[] };
    // The leader repeats a lost delivery on a lazy timer, which must not be late.
    if (work.length > 0) this.#time.stopAfter(DELIVERY_TIMEOUT_MS, () => undefined);
    const { intercept } = this;
    if (intercept === undefined) return response;
    const arrives = await Promise.all(work.map((item) => intercept(sent, item)));
    return jsonResponse(200, { work: work.filter((_item, at) => arrives[at] === true) });
  }
}
