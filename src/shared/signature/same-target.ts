// Compares the path and query of a request with the signed ones. Pure.
//
// Hosts such as Next.js and AWS Lambda parse a query and write it anew, with other escapes or in
// another order. So the decoded parameters are compared.
//
// Invariant
//   TK5. A parameter that is not spelled as it was signed has a spelling that all parsers read
//        alike. Parameters of one name keep their order.

interface Parameter {
  readonly raw: string;
  /** Decoded, with one character for each byte, because invalid UTF-8 must stay distinct. */
  readonly name: string;
  readonly value: string;
}

/**
 * Printable ASCII with valid escapes, and at most one `=`. Parsers split at or drop a `;`, cut at a
 * `#`, and disagree about a stray `%` and about which `=` ends the name.
 */
const UNAMBIGUOUS = /^(?!.*(?:[#;]|%(?![\da-f]{2})))[!-<>-~]+(?:=[!-<>-~]*)?$/i;

export function isSameTarget(signed: string, received: string): boolean {
  if (signed === received) return true;
  const escaped = fetchEscaped(signed);
  if (escaped === received) return true;
  const [path, query] = split(received);
  const [signedPath, signedQuery] = split(signed);
  if (path !== signedPath && path !== split(escaped)[0]) return false;
  // Empty parameters are not skipped in the request: they count against some parsers' limits.
  const seen = parametersOf(query === '' ? [] : query.split('&'));
  const wanted = parametersOf(signedQuery.split('&').filter((raw) => raw !== ''));
  return seen.length === wanted.length && seen.every((one, at) => isSame(one, wanted[at]));
}

function isSame({ raw, name, value }: Parameter, signed: Parameter | undefined): boolean {
  if (raw === signed?.raw) return true;
  return name === signed?.name && value === signed.value && UNAMBIGUOUS.test(raw);
}

/** A Fetch handler sees a path only after some of its characters were escaped. */
function fetchEscaped(target: string): string {
  if (!target.startsWith('/')) return target;
  const { pathname, search } = new URL(`http://host${target}`);
  return pathname + search;
}

function split(text: string, separator = '?'): readonly [string, string] {
  const at = text.indexOf(separator);
  return at === -1 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}

/** Sorted by name. The sort is stable. */
function parametersOf(pairs: readonly string[]): readonly Parameter[] {
  return pairs
    .map((raw) => {
      const [name, value] = split(raw, '=');
      return { raw, name: decoded(name), value: decoded(value) };
    })
    .sort((one, other) => Number(one.name > other.name) - Number(one.name < other.name));
}

function decoded(text: string): string {
  return Buffer.from(text.replaceAll('+', ' '))
    .toString('latin1')
    .replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
}
