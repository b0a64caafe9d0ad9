// How the site's search splits and ranks text. VitePress sends these functions to the browser as
// source, so each must use nothing outside its own body. Pure.

/** Chinese has no spaces, so its terms are overlapping pairs of characters. */
export function tokenize(text: string): string[] {
  return text
    .replace(/\p{Script=Han}(?=(\p{Script=Han})?)/gu, ' $&$1 ')
    .split(/[\s\p{P}]+/u)
    .filter((term) => term !== '');
}

/** Drops stop words. The "a" of "replace a node" would match every word that begins with it. */
export function processTerm(term: string): string | null {
  return /^(?:an?|the|to|of|in|is|i|do|how|my)$/i.test(term) ? null : term.toLowerCase();
}

/** Ranks the pages for contributors and for authors of SDKs below those for users. */
export function boostDocument(id: string): number {
  const internal =
    /\/(?:CHANGELOG|CONTRIBUTING|DESIGN|architecture|testing|(?:workflow-)?protocol)\.html/;
  return internal.test(id) ? 0.4 : 1;
}
