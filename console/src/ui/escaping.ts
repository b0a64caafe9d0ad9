// Escapes untrusted text for display and for shells.

/** Invisible and bidirectional formatting characters. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu;

function codePointText(character: string): string {
  return `‹U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}›`;
}

export function visible(text: string, keepsLines = false): string {
  return text.replace(INVISIBLE, (character) =>
    keepsLines && '\n\t'.includes(character) ? character : codePointText(character),
  );
}

/** Also shows a space at either end, by which two names could differ unnoticed. */
export function visibleName(text: string): string {
  return visible(text).replace(/^\s|\s$/g, codePointText);
}

function asBytes(text: string): string {
  return Array.from(
    new TextEncoder().encode(text),
    (byte) => `\\${byte.toString(8).padStart(3, '0')}`,
  ).join('');
}

/** One word for bash or zsh, which has no character that a terminal would act on. */
export function quote(word: string): string {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word)) return word;
  // In fish, a backslash counts inside single quotes too, and could end them early.
  if (visible(word) === word) return `'${word.replace(/'|\\(?=['\\]|$)/g, "'\\$&'")}'`;
  return `$'${word.replace(/['\\!]/g, asBytes).replace(INVISIBLE, asBytes)}'`;
}

type Options = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** Options that are empty or false are left out. No value can be taken for an option. */
export function commandLine(
  command: string,
  operands: readonly (string | number)[] = [],
  options: Options = {},
): string {
  const flags = Object.entries(options).flatMap(([name, value]) => {
    if (value === true) return [`--${name}`];
    const text = value === false ? '' : String(value ?? '');
    return text === '' ? [] : [`--${name}${text.startsWith('-') ? '=' : ' '}${quote(text)}`];
  });
  const texts = operands.map(String);
  const words = texts.map(quote);
  const rest = texts.some((text) => text.startsWith('-'))
    ? [...flags, '--', ...words]
    : [...words, ...flags];
  return ['assent', command, ...rest].join(' ');
}
