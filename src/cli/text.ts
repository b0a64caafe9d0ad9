// Values as text for people, and for the programs that people paste it into.
//
// Clients choose gids and services word errors, so such a text may be made to attack a terminal, a shell or a spreadsheet.

/** Control characters, and those that are invisible or turn the direction of writing. */
const UNSAFE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

function escaped(character: string): string {
  return character.replace(
    /./gs,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** A copy of a JSON value in which no text can do more on a terminal than be read. */
export function harmless<T>(value: T): T {
  if (typeof value === 'string') return value.replaceAll('\n', '\\n').replace(UNSAFE, escaped) as T;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(harmless) as T;
  return Object.fromEntries(Object.entries(value).map(harmless)) as T;
}

/** One line that is harmless on a terminal, and in which a parser finds exactly `value`. */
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

/** As one word of bash, zsh and fish. A backslash stands outside the quotes, because fish gives it a meaning within. */
export function shellWord(text: string): string {
  if (/^\w[\w.:/@+,=-]*$/.test(text)) return text;
  return `'${text.replace(/['\\]/g, "'\\$&'")}'`;
}

/** As the last argument of a command, which must not be taken for an option. */
export function operand(text: string): string {
  return `${text.startsWith('-') ? '-- ' : ''}${shellWord(text)}`;
}

/** By RFC 4180. A spreadsheet would run a text that begins like a formula, so this gets an apostrophe. */
export function csvLine(cells: readonly (string | number | null | undefined)[]): string {
  return cells
    .map((cell) => {
      if (typeof cell !== 'string') return String(cell ?? '');
      // In many countries, spreadsheets also begin a cell behind a semicolon.
      const text = cell.replace(/(^|;)(?=[\s"]*[=+\-@＝＋－＠])/g, "$1'");
      return /[",;\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
    })
    .join();
}

export function sentenceOf(clause: string): string {
  return `${clause.charAt(0).toUpperCase()}${clause.slice(1)}.`;
}

/** Without Intl, which takes long to load. */
export function numberText(value: number): string {
  return String(value).replace(/^-?\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));
}

export function counted(count: number, one: string, many = `${one}s`): string {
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

/** In UTC, as the logs of the nodes have it. A client can name times that no calendar has. */
export function timeText(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? `${ms} ms` : date.toISOString().replace(/\.\d+/, '');
}
