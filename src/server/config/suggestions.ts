// "Did you mean …" for unknown names. Letter case is ignored.

import { distance as editDistance } from 'fastest-levenshtein';

/** The known name with the smallest edit distance, if that is at most `editsMax`. */
export function nearest(
  unknown: string,
  known: Iterable<string>,
  editsMax: number,
): string | undefined {
  const wanted = unknown.slice(0, 100).toLowerCase();
  let best: string | undefined;
  let bestDistance = editsMax + 1;
  for (const name of known) {
    const distance = editDistance(wanted, name.toLowerCase());
    if (distance < bestDistance) {
      best = name;
      bestDistance = distance;
    }
  }
  return best;
}

/** ` (did you mean "x"?)`, or nothing when no name is near. */
export function suggestion(unknown: string, known: Iterable<string>): string {
  const editsMax = Math.max(2, Math.floor(Math.min(unknown.length, 100) / 3));
  const best = nearest(unknown, known, editsMax);
  return best === undefined ? '' : ` (did you mean "${best}"?)`;
}

/** Suggests the full setting paths for a name that lacks its section, such as `--data-dir`. */
export function fullPathSuggestion(name: string, paths: Iterable<string>): string | undefined {
  const end = name.replaceAll('-', '').toLowerCase();
  const found = [...paths].filter((path) => path.toLowerCase().endsWith(end));
  if (found.length === 0 || found.length > 4) return undefined;
  return ` (did you mean "${found.join('" or "')}"?)`;
}
