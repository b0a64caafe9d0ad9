/** An attempt of a message has the first 96 bytes of the caller's id in its gid. */
const ID_BYTES_MAX = 96;

/** The prefix that finds the gids that begin with `text`, and the attempts of a message with that id. */
export function searchPrefixOf(text: string): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(ID_BYTES_MAX));
  return text.slice(0, read);
}
