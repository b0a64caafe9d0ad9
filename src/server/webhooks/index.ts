// The door of what nodes post to web hooks.

export { eventIdOf, receiverOf, sendTest } from './events.ts';
export { newSigningSecret, type PosterOptions, SignedPoster } from './signed-poster.ts';
