// Formats and escapes values for terminals, shells and spreadsheets.
//
// Gids and error texts are untrusted, and may contain escape sequences or injections.

/** Control, invisible and bidirectional formatting characters. */
const UNSAFE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

function escaped(character: string): string {
  return character.replace(
    /./gs,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** A copy of a JSON value with all strings escaped for a terminal. */
export function sanitize<T>(value: T): T {
  if (typeof value === 'string') return value.replaceAll('\n', '\\n').replace(UNSAFE, escaped) as T;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(sanitize) as T;
  return Object.fromEntries(Object.entries(value).map(sanitize)) as T;
}

/** One line of JSON that is safe on a terminal, and parses to exactly `value`. */
export function jsonLine(value: unknown): string {
  return JSON.stringify(value).replace(UNSAFE, escaped);
}

export function parsedOrUndefined(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}

/**
 * Quotes a word for bash, zsh and fish. A backslash is escaped outside the quotes, because fish
 * treats it as an escape even inside single quotes.
 */
export function shellQuote(text: string): string {
  if (/^\w[\w.:/@+,=-]*$/.test(text)) return text;
  return `'${text.replace(/['\\]/g, "'\\$&'")}'`;
}

/** Quotes the last argument of a command, so that it is not taken for an option. */
export function operand(text: string): string {
  return `${text.startsWith('-') ? '-- ' : ''}${shellQuote(text)}`;
}

export function sentenceOf(clause: string): string {
  return `${clause.charAt(0).toUpperCase()}${clause.slice(1)}.`;
}

/** Avoids Intl, which takes long to load. */
export function numberText(value: number): string {
  return String(value).replace(/^-?\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));
}

export function pluralize(count: number, one: string, many = `${one}s`): string {
  return `${numberText(count)} ${count === 1 ? one : many}`;
}

export function durationText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (minutes === 0) return `${seconds}s`;
  if (hours === 0) return `${minutes}m ${seconds % 60}s`;
  return hours < 24 ? `${hours}h ${minutes % 60}m` : `${Math.floor(hours / 24)}d ${hours % 24}h`;
}

/** Formats in UTC, like the nodes' logs. Clients can supply times outside the range of Date. */
export function timeText(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? `${ms} ms` : date.toISOString().replace(/\.\d+/, '');
}

const STATE_LABELS = new Map([
  ['well', 'healthy'],
  ['whole', 'intact'],
  ['ended', 'resolved'],
  ['no_worker', 'no worker'],
]);

/** The label of an enum value of the API. JSON output keeps the value itself. */
export function stateText(state: string): string {
  return STATE_LABELS.get(state) ?? state;
}

/** The --path option of a suggested `assent target` command. Empty for the whole service. */
export function pathOption(path: string | undefined): string {
  return path === undefined ? '' : ` --path ${shellQuote(path)}`;
}
