// Header fields: which are valid (RFC 9113 §8.2, §8.3), and how a list of them becomes an object.
// Both are as in node:http2, since access control reads the result.

/** Names are in lower case. The object has no prototype. */
export type Headers = Readonly<Record<string, string | undefined>>;

/** `ignored`: the field has invalid characters. `malformed`: it resets its stream. */
type Kind = 'pseudo' | 'regular' | 'ignored' | 'malformed';

export interface Field {
  readonly name: string;
  readonly value: string;
  /** The kind by the name alone. */
  readonly nameKind: Kind;
  readonly kind: Kind;
}

export type Section = 'request' | 'response' | 'trailers';

/** The size that HPACK adds to a field's name and value (RFC 7541 §4.1). */
const OVERHEAD_BYTES = 32;

export function sizeOf(name: string, value: string): number {
  return name.length + value.length + OVERHEAD_BYTES;
}

const NAME = /^[!#$%&'*+.^_`|~0-9a-z-]+$/;
const VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
]);
/** If one of these headers is repeated, the first wins. The values of others are joined. */
const SINGLE: ReadonlySet<string> = new Set([
  'authorization',
  'content-type',
  'host',
  'referer',
  'user-agent',
]);
const PSEUDO: Readonly<Record<Section, readonly string[]>> = {
  request: [':method', ':scheme', ':path', ':authority'],
  response: [':status'],
  trailers: [],
};
const STATUS = /^[1-9]\d\d$/;

/**
 * Pass `nameKind` if it is known, to avoid scanning the name again: in HPACK, one byte can refer to
 * a name of kilobytes.
 */
export function fieldOf(name: string, value: string, nameKind = kindOfName(name)): Field {
  return { name, value, nameKind, kind: kindOf(name, value, nameKind) };
}

function kindOfName(name: string): Kind {
  if (name.startsWith(':')) return 'pseudo';
  if (!NAME.test(name)) return /[A-Z]/.test(name) ? 'malformed' : 'ignored';
  return CONNECTION_HEADERS.has(name) ? 'malformed' : 'regular';
}

function kindOf(name: string, value: string, nameKind: Kind): Kind {
  if (nameKind === 'pseudo') return value !== '' && VALUE.test(value) ? nameKind : 'malformed';
  if (nameKind !== 'regular') return nameKind;
  if (name === 'te' && value.toLowerCase() !== 'trailers') return 'malformed';
  return VALUE.test(value) ? nameKind : 'ignored';
}

/** Undefined: malformed. */
export function headersOf(fields: readonly Field[], section: Section): Headers | undefined {
  const headers = Object.create(null) as Record<string, string | undefined>;
  let isPastPseudo = false;
  for (const { name, value, kind } of fields) {
    const earlier = headers[name];
    if (kind === 'malformed') return undefined;
    if (kind === 'pseudo') {
      if (isPastPseudo || earlier !== undefined || !PSEUDO[section].includes(name))
        return undefined;
      headers[name] = value;
      continue;
    }
    isPastPseudo = true;
    if (kind === 'ignored') continue;
    if (earlier === undefined) headers[name] = value;
    else if (!SINGLE.has(name))
      headers[name] = `${earlier}${name === 'cookie' ? ';' : ','} ${value}`;
  }
  return isComplete(headers, section) ? headers : undefined;
}

function isComplete(headers: Headers, section: Section): boolean {
  if (section === 'trailers') return true;
  if (section === 'response') return STATUS.test(headers[':status'] ?? '');
  const { ':method': method, ':scheme': scheme, ':path': path } = headers;
  return method !== undefined && scheme !== undefined && path !== undefined;
}
