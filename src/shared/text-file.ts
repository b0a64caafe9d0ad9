// Decodes a text file that a person has saved.

/**
 * Accepts UTF-8, and UTF-16 with a byte order mark (BOM), as Windows PowerShell writes it. Drops the
 * BOM, and normalizes line endings to LF.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, '\n');
}

/**
 * The lines, counted from 1, that `decodeTextFile` misreads: those with replaced bytes, as of a
 * Latin-1 file, or with zero bytes, as of UTF-16 without a BOM.
 */
export function garbledLinesOf(
  bytes: Uint8Array,
): readonly { readonly number: number; readonly before: string }[] {
  const garbled = isWellEncoded(bytes) ? /\0/ : /\0|\ufffd/;
  return decodeTextFile(bytes)
    .split('\n')
    .flatMap((line, at) => {
      const column = line.search(garbled);
      return column < 0 ? [] : { number: at + 1, before: line.slice(0, column) };
    });
}

function isWellEncoded(bytes: Uint8Array): boolean {
  try {
    new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/** For a file that may not fit into memory. It keeps the line endings. */
export async function* decodeTextChunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  for await (const chunk of chunks) {
    decoder ??= new TextDecoder(encodingOf(chunk));
    yield decoder.decode(chunk, { stream: true });
  }
  yield decoder?.decode() ?? '';
}

/** The encoding that the BOM names. Undefined: there is none. */
export function markedEncodingOf([first, second, third]: Uint8Array): string | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  return first === 0xef && second === 0xbb && third === 0xbf ? 'utf-8' : undefined;
}

function encodingOf(bytes: Uint8Array): string {
  return markedEncodingOf(bytes) ?? 'utf-8';
}
