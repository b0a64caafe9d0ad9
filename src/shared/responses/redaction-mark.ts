// The mark that stands for an echoed secret in a successful response. Pure.
//
// A value with the mark is not the service's, so it must not be used. Marks are stored, and the Go
// SDK writes the same, so their format never changes.

const MARK = /\[redacted header ([\w.-]+)\]/;

export function markOf(header: string): string {
  return `[redacted header ${header}]`;
}

/** Why the text cannot be used, to follow the name of its place. Undefined if it has no mark. */
export function redactionProblem(text: string): string | undefined {
  const header = MARK.exec(text)?.[1];
  return (
    header &&
    `contains the redacted value of the header ${header}; if that is no secret, give it "secret: false"`
  );
}
