// Reads the header Retry-After (RFC 9110 §10.2.3). Pure.

/** Caps the delay, so that one wrong response cannot stop the retries for days. */
const RETRY_AFTER_MS_MAX = 3_600_000;

/** How long to wait. Zero if the header is missing or cannot be read. */
export function retryAfterMsOf(
  header: string | readonly string[] | undefined,
  wallMs: number,
): number {
  const text = ([header].flat()[0] ?? '').trim();
  // The obsolete asctime date format names no zone, and means GMT.
  const date = /^[A-Z][a-z]{2}/.test(text) ? text.replace(/( GMT)?$/, ' GMT') : '';
  const waitMs = /^\d+$/.test(text) ? 1_000 * Number(text) : Date.parse(date) - wallMs;
  return waitMs > 0 ? Math.min(waitMs, RETRY_AFTER_MS_MAX) : 0;
}
