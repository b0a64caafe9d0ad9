// Decodes a text file that a person has saved.

/**
 * Accepts UTF-8, and UTF-16 as Windows PowerShell writes it. Drops a BOM, and normalizes line
 * endings to LF.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, '\n');
}

/** The lines, counted from 1, in which `decodeTextFile` replaces bytes, as of a Latin-1 file. */
export function garbledLinesOf(
  bytes: Uint8Array,
): readonly { readonly number: number; readonly before: string }[] {
  try {
    new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
    return [];
  } catch {
    return decodeTextFile(bytes)
      .split('\n')
      .flatMap((line, at) => {
        const column = line.indexOf('\ufffd');
        return column < 0 ? [] : { number: at + 1, before: line.slice(0, column) };
      });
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

/** Without a BOM, UTF-16 is detected by the zero byte in the first character, if that is ASCII. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}
