// Shrinks a source map to what a stack trace needs.

import { decode, encode, type SourceMapSegment } from '@jridgewell/sourcemap-codec';

/** Keeps the first mapping of each run from one source line. The columns would be a tenth of the package. */
export function withLinesOnly(text: string): string {
  const map = JSON.parse(text) as { readonly mappings: string };
  const lines = decode(map.mappings).map((segments) =>
    segments
      .filter(([, source, line], at) => {
        const before = segments[at - 1];
        return before === undefined || before[1] !== source || before[2] !== line;
      })
      .map((segment) => segment.slice(0, 4) as SourceMapSegment),
  );
  return JSON.stringify({ ...map, names: [], mappings: encode(lines) });
}
