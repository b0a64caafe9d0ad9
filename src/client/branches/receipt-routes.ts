// The routes from which a client has seen a receipt. Such a service has a barrier, so a success
// without a receipt is a gateway's, and the call is safe to repeat.

const ROUTES_MAX = 1_024;

/** Keeps the routes that were used last. A route is a URL without its query. */
export class ReceiptRoutes {
  readonly #routes = new Set<string>();

  add(url: string): void {
    const route = routeOf(url);
    this.#routes.delete(route);
    this.#routes.add(route);
    const [oldest = ''] = this.#routes;
    if (this.#routes.size > ROUTES_MAX) this.#routes.delete(oldest);
  }

  has(url: string): boolean {
    const isKnown = this.#routes.has(routeOf(url));
    if (isKnown) this.add(url);
    return isKnown;
  }
}

function routeOf(url: string): string {
  return url.replace(/\?.*/s, '');
}
