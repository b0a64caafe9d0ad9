// Values that are large, deep or numerous.

export function list<T>(length: number, item: (index: number) => T): readonly T[] {
  return Array.from({ length }, (_, index) => item(index));
}

export function repeated(text: string, length: number): string {
  return text.repeat(length / text.length);
}

/** JSON text of lists within lists, two bytes for each. */
export function nested(depth: number): string {
  return '['.repeat(depth) + ']'.repeat(depth);
}

export function numbersUpTo(end: number): string {
  return list(end, String).join(',');
}
