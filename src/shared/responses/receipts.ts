// What the cluster and the client both decide about receipts (docs/internals/protocol.md §10.7). Pure.

/**
 * The response header with the handler's own result, in case middleware has changed the response.
 */
export const VERDICT_HEADER = 'assent-verdict';

export type HandlerVerdict = 'success' | 'refusal' | 'ongoing' | 'error';

/** Whether the header says that the handler gave no success. An unknown word says nothing. */
export function deniesSuccess(verdict: unknown): boolean {
  return verdict === 'refusal' || verdict === 'ongoing' || verdict === 'error';
}

/** Ends the description of a success that the verdict denies. */
export const DENIED_SUCCESS =
  ' as a success, although its handler gave none (the header Assent-Verdict). A middleware or a gateway has changed the response';

/** The error kind of a success without a receipt. */
export const NO_RECEIPT_KIND = 'no_receipt';

export const NO_RECEIPT_FIXES =
  "If the service uses an SDK of Assent, let its gateway forward the header Assent-Barrier. Otherwise list the service in the client's option withoutReceipts";

export const PARKED_CALL_WARNING =
  'A parked call is sent again. Its service has reported a success without a receipt, so a service without a barrier executes the call a second time.';

export const WITHOUT_RECEIPTS_MAX = 32;
export const WITHOUT_RECEIPTS_CHARS_MAX = 256;

export const URL_PREFIX_RULE = 'each with a host, and without whitespace, commas or *';

/**
 * Rejects a bare scheme, which would match every service, and a pattern or a list, which would
 * match none. A scheme is optional, because gRPC URLs have none.
 */
export function isUrlPrefix(value: unknown): value is string {
  return typeof value === 'string' && !/^(?:[a-z][a-z0-9+.-]*:\/*)?$|^\/|[\s,*]/i.test(value);
}

/** Whether one of the prefixes covers the URL. `http://mail` does not cover `http://mailbox`. */
export function isListedUrl(prefixes: readonly string[] | undefined, url: string): boolean {
  return (
    prefixes?.some(
      (prefix) =>
        url.startsWith(prefix) &&
        (prefix.endsWith('/') || ['', '/', '?'].includes(url.charAt(prefix.length))),
    ) === true
  );
}
