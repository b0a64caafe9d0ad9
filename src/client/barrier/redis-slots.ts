// Redis Cluster hash slots. A Lua script can use only keys of one slot. Pure.
//
// Source: Redis cluster specification, "Key distribution model" and "Hash tags".

const SLOT_COUNT = 16_384;
const CRC16_POLYNOMIAL = 0x1021;

export function slotOf(key: string): number {
  const open = key.indexOf('{');
  const close = open < 0 ? -1 : key.indexOf('}', open + 1);
  let crc = 0;
  for (const byte of Buffer.from(close > open + 1 ? key.slice(open + 1, close) : key)) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit += 1) {
      crc = ((crc << 1) ^ (crc & 0x8000 ? CRC16_POLYNOMIAL : 0)) & 0xffff;
    }
  }
  return crc % SLOT_COUNT;
}

/**
 * For each slot, the smallest number that hashes to it, used as its hash tag. Filled lazily. The
 * mapping must not change, because keys stored in Redis contain these tags.
 */
const tags = new Map<number, number>();
let nextTag = 0;

/** `name` with a hash tag that puts it into `slot`. */
export function keyInSlot(slot: number, name: string): string {
  if (!Number.isInteger(slot) || slot < 0 || slot >= SLOT_COUNT) {
    throw new RangeError(`${slot} is not a hash slot`);
  }
  for (; !tags.has(slot); nextTag += 1) {
    const found = slotOf(String(nextTag));
    if (!tags.has(found)) tags.set(found, nextTag);
  }
  return `{${String(tags.get(slot))}}${name}`;
}
