// The routes from which a client has seen a receipt. Such a service has a barrier, so a success
// without a receipt is a gateway's, and the call is safe to repeat.

const ROUTES_MAX = 1_024;

/** Keeps the routes that were used last. A route is a URL with its query, which may choose the service. */
export class ReceiptRoutes {
  readonly #routes = new Set<string>();

  add(url: string): void {
    this.#routes.delete(url);
    this.#routes.add(url);
    const [oldest = ''] = this.#routes;
    if (this.#routes.size > ROUTES_MAX) this.#routes.delete(oldest);
  }

  has(url: string): boolean {
    const isKnown = this.#routes.has(url);
    if (isKnown) this.add(url);
    return isKnown;
  }
}
