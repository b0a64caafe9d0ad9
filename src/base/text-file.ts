// Decodes a text file that a person has saved.

/**
 * Accepts UTF-8, and UTF-16 as Windows PowerShell writes it. Drops a BOM, and normalizes line
 * endings to LF.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, '\n');
}

/** Without a BOM, UTF-16 is detected by the zero byte in the first character, if that is ASCII. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}
