// Verifies the hash chain of one copy of the audit log. It shares no code with the nodes, which it
// must not trust.

import { createHash } from 'node:crypto';

export interface Bounds {
  readonly first: number;
  readonly last: number;
}

/** A record hash that is known from another source, and that this copy must contain. */
export interface Anchor {
  readonly seq: number;
  readonly hash: string;
  /** Where the anchor came from, such as "--head". */
  readonly knownFrom: string;
}

/** A cluster drops its oldest record only once it has this many. */
export const RECORDS_KEPT = 250_000;

export class Chain {
  /** The range of records that the copy claims to hold. */
  readonly bounds: Bounds;
  readonly #anchors: readonly Anchor[];
  #seq: number;
  /** The last verified hash. Undefined before the first record of a trimmed log. */
  #hash: string | undefined;
  #problem: string | undefined;

  constructor({ first, last }: Bounds, anchors: readonly Anchor[]) {
    this.bounds = { first, last };
    this.#anchors = anchors;
    this.#seq = first - 1;
    this.#hash = first === 1 ? '' : undefined;
  }

  /** Only the first problem is reported, because nothing after it can be trusted. */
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
    const computedHash = createHash('sha256').update(canonicalJson(fields)).digest('hex');
    if (computedHash !== hash) return `record ${seq} was modified: its hash does not match`;
    if (fields['seq'] !== seq) return `record ${seq} is missing`;
    if (this.#hash !== undefined && fields['previousHash'] !== this.#hash)
      return `record ${seq} does not chain to the previous record: one of them was replaced`;
    const conflicting = this.#anchors.find(
      (anchor) => anchor.seq === seq && anchor.hash !== computedHash,
    );
    if (conflicting !== undefined)
      return `the records up to ${seq} are not those that ${conflicting.knownFrom} knows`;
    this.#seq = seq;
    this.#hash = computedHash;
    return undefined;
  }

  #checkEnd(): string | undefined {
    const { first, last } = this.bounds;
    if (this.#seq < last) return `the end is truncated: it stops at record ${this.#seq} of ${last}`;
    if (this.#seq > last) return `it continues past record ${last}, which should be its last`;
    if (first > Math.max(1, last - RECORDS_KEPT + 1))
      return `the beginning is truncated: the records before ${first} should still be kept`;
    const outside = this.#anchors.find(({ seq }) => seq < first || seq > last);
    if (outside === undefined) return undefined;
    const known = `${outside.knownFrom} knows record ${outside.seq}`;
    return outside.seq > last
      ? `the end is truncated: it stops at record ${last}, but ${known}`
      : `${known}, which cannot be compared, because the copy begins at record ${first}`;
  }
}

/** Serializes a value as canonical JSON (RFC 8785). */
function canonicalJson(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join()}]`;
  const members = Object.entries(value)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([key, member]) => `${JSON.stringify(key)}:${canonicalJson(member)}`);
  return `{${members.join()}}`;
}
