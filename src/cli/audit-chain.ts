// Checks one copy of the audit log. It shares no code with the nodes that write the log, because it must not trust them.

import { createHash } from 'node:crypto';

export interface Bounds {
  readonly first: number;
  readonly last: number;
}

/** A record that the copy must have. */
export interface Anchor {
  readonly seq: number;
  readonly hash: string;
  /** Who knows of it, such as "--head". */
  readonly witness: string;
}

/** A cluster drops its oldest record only when it has so many. */
export const RECORDS_KEPT = 250_000;

export class Chain {
  /** What the copy claims to hold. */
  readonly bounds: Bounds;
  readonly #anchors: readonly Anchor[];
  #seq: number;
  /** Undefined before the first record of a log whose beginning is not kept any more. */
  #hash: string | undefined;
  #problem: string | undefined;

  constructor({ first, last }: Bounds, anchors: readonly Anchor[]) {
    this.bounds = { first, last };
    this.#anchors = anchors;
    this.#seq = first - 1;
    this.#hash = first === 1 ? '' : undefined;
  }

  /** Only the first problem counts, because nothing behind it can be trusted. */
  add(record: unknown): void {
    this.#problem ??= this.#check(record);
  }

  verdict(): Bounds & { readonly head: string | null; readonly problem: string | null } {
    const problem = this.#problem ?? this.#checkEnd() ?? null;
    return {
      ...this.bounds,
      head: problem === null && this.#hash ? `${this.#seq}:${this.#hash}` : null,
      problem,
    };
  }

  #check(record: unknown): string | undefined {
    const seq = this.#seq + 1;
    if (typeof record !== 'object' || record === null) return `record ${seq} cannot be read`;
    const { hash, ...fields } = record as Record<string, unknown>;
    const own = createHash('sha256').update(canonicalJson(fields)).digest('hex');
    if (own !== hash) return `record ${seq} was changed: it does not have its hash`;
    if (fields['seq'] !== seq) return `record ${seq} is missing`;
    if (this.#hash !== undefined && fields['previousHash'] !== this.#hash)
      return `record ${seq} does not follow from the one before it: one of them was replaced`;
    const other = this.#anchors.find((anchor) => anchor.seq === seq && anchor.hash !== own);
    if (other !== undefined)
      return `the records up to ${seq} are not those that ${other.witness} knows`;
    this.#seq = seq;
    this.#hash = own;
    return undefined;
  }

  #checkEnd(): string | undefined {
    const { first, last } = this.bounds;
    if (this.#seq < last) return `the end is cut off: it stops at record ${this.#seq} of ${last}`;
    if (this.#seq > last) return `it goes on behind record ${last}, which should be its last`;
    if (first > Math.max(1, last - RECORDS_KEPT + 1))
      return `the beginning is cut off: the records before ${first} should still be kept`;
    const outside = this.#anchors.find(({ seq }) => seq < first || seq > last);
    if (outside === undefined) return undefined;
    const known = `${outside.witness} knows record ${outside.seq}`;
    return outside.seq > last
      ? `the end is cut off: it stops at record ${last}, but ${known}`
      : `${known}, which cannot be compared, because the copy begins at record ${first}`;
  }
}

/** RFC 8785. */
function canonicalJson(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join()}]`;
  const members = Object.entries(value)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([key, member]) => `${JSON.stringify(key)}:${canonicalJson(member)}`);
  return `{${members.join()}}`;
}
