// Verifies the block checksums of a LevelDB table file (SSTable), for the background corruption
// check. LevelDB verifies them neither on reads nor in compactions, and our value checksums cannot
// show a missing value: one bit flip can turn a value into a deletion, or hide a key. The layout:
//
//   data blocks · filter block · metaindex block · index block · footer (48 bytes)
//   block  = contents · type u8 · masked CRC-32C of contents and type u32le
//   footer = metaindex handle · index handle (varints: offset, size) · padding · magic u64le
//
// Only uncompressed index blocks are read, which is what level-kv.ts makes LevelDB write.

const FOOTER_BYTES = 48;
const TRAILER_BYTES = 5;
const MAGIC = 0xdb4775248b80fb57n;
/** LevelDB masks checksums (rotate, then add this), so that a CRC over CRCs still works. */
const MASK_DELTA = 0xa282ead8;
/** Bytes checked per event loop iteration: about half a millisecond. */
const BYTES_PER_YIELD = 128 * 1024;

const CASTAGNOLI = new Int32Array(256).map((_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  return crc;
});

function crc32c(bytes: Uint8Array): number {
  let crc = -1;
  for (let position = 0; position < bytes.length; position += 1) {
    crc = (CASTAGNOLI[(crc ^ (bytes[position] ?? 0)) & 0xff] ?? 0) ^ (crc >>> 8);
  }
  return (crc ^ -1) >>> 0;
}

interface BlockHandle {
  readonly offset: number;
  readonly size: number;
}

/**
 * Returns the problem found, or undefined if the table is intact. Also undefined without a footer:
 * such a table is still being written, or LevelDB detects the damage itself.
 */
export async function checkTable(
  table: Buffer,
  yieldToEventLoop: () => Promise<void>,
): Promise<string | undefined> {
  const footerAt = table.length - FOOTER_BYTES;
  if (footerAt < 0 || table.readBigUInt64LE(table.length - 8) !== MAGIC) return undefined;
  const footer = new VarintReader(table.subarray(footerAt, table.length - 8));
  const metaindex = footer.handle();
  const index = footer.handle();
  if (metaindex === undefined || index === undefined) return 'an unreadable footer';
  for (const [name, handle] of [
    ['metaindex', metaindex],
    ['index', index],
  ] as const) {
    if (!isIntact(table, handle)) return `a damaged ${name} block`;
    if (table[handle.offset + handle.size] !== 0) return `a compressed ${name} block`;
  }
  let expectedOffset = 0;
  let bytesSinceYield = 0;
  for (const handle of [...blockHandles(table, index), ...blockHandles(table, metaindex)]) {
    // The blocks are contiguous from offset 0. The last is the filter block, which the metaindex
    // lists.
    if (handle?.offset !== expectedOffset || !isIntact(table, handle)) {
      return `a damaged block at ${expectedOffset}`;
    }
    expectedOffset += handle.size + TRAILER_BYTES;
    bytesSinceYield += handle.size;
    if (bytesSinceYield < BYTES_PER_YIELD) continue;
    bytesSinceYield = 0;
    await yieldToEventLoop();
  }
  return expectedOffset === metaindex.offset ? undefined : `a missing block at ${expectedOffset}`;
}

function isIntact(table: Buffer, { offset, size }: BlockHandle): boolean {
  const end = offset + size + 1;
  if (end + 4 > table.length) return false;
  const masked = table.readUInt32LE(end);
  const rotated = (masked - MASK_DELTA) >>> 0;
  const stored = ((rotated >>> 17) | (rotated << 15)) >>> 0;
  return crc32c(table.subarray(offset, end)) === stored;
}

/** The handles that an index block holds, in order; undefined where it cannot be read. */
function* blockHandles(
  table: Buffer,
  { offset, size }: BlockHandle,
): Generator<BlockHandle | undefined, void> {
  const block = table.subarray(offset, offset + size);
  if (block.length < 4) return;
  const restarts = block.readUInt32LE(block.length - 4);
  const entriesEnd = block.length - 4 - 4 * restarts;
  const reader = new VarintReader(block.subarray(0, Math.max(0, entriesEnd)));
  while (!reader.isAtEnd) {
    const shared = reader.number();
    const unshared = reader.number();
    const valueLength = reader.number();
    if (shared === undefined || unshared === undefined || valueLength === undefined) {
      yield undefined;
      return;
    }
    reader.skip(unshared);
    yield reader.handle();
  }
}

class VarintReader {
  readonly #bytes: Uint8Array;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#position >= this.#bytes.length;
  }

  skip(count: number): void {
    this.#position += count;
  }

  number(): number | undefined {
    let value = 0;
    for (let factor = 1; factor <= 2 ** 42; factor *= 128) {
      const byte = this.#bytes[this.#position];
      if (byte === undefined) return undefined;
      this.#position += 1;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    return undefined;
  }

  handle(): BlockHandle | undefined {
    const offset = this.number();
    const size = this.number();
    return offset === undefined || size === undefined ? undefined : { offset, size };
  }
}
