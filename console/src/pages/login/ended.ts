// Whether the user was logged in on this page, until a node rejected the login.

import { identity } from '../../data/call.ts';
import { createStore } from '../../store.ts';

export const hasLoginEnded = createStore(false);

let wasLoggedIn = false;
identity.subscribe(() => {
  const isLoggedIn = Boolean(identity.get());
  hasLoginEnded.set(wasLoggedIn && !isLoggedIn);
  wasLoggedIn = isLoggedIn;
});

/** A logout is the user's own doing, and needs no explanation. */
export function forgetLogin(): void {
  identity.set(null);
  hasLoginEnded.set(false);
}
