// The ways back: from the identity provider to the login, and from there to the page that was asked for.

export function isProviderReturn(params: URLSearchParams): boolean {
  return params.has('state') && (params.has('code') || params.has('error'));
}

/** Anybody can write `next` into a link, so only the plain address of one of our pages is followed. */
export function ownPage(next: string | null): string {
  return next !== null && /^\/(?!login)[a-z]*(\?.*)?$/.test(next) ? next : '/';
}
