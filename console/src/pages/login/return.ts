// Redirects: from the identity provider to the login, and from there to the requested page.

export function isProviderReturn(params: URLSearchParams): boolean {
  return params.has('state') && (params.has('code') || params.has('error'));
}

/** Prevents an open redirect: anyone can put `next` in a link, so only our own pages are accepted. */
export function ownPage(next: string | null): string {
  return next !== null && /^\/(?!login)[a-z]*(\?.*)?$/.test(next) ? next : '/';
}
