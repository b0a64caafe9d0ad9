// Compares two heap snapshots of one process, by the kind of object. Pure.

export interface HeapSnapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[];
      readonly node_types: readonly [readonly string[], ...unknown[]];
    };
  };
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

interface Size {
  count: number;
  bytes: number;
}

const NAMED_TYPES = ['object', 'closure', 'native'];
const LINES_MAX = 12;

function sizesOf({ snapshot: { meta }, nodes, strings }: HeapSnapshot): Map<string, Size> {
  const [type, name, size] = ['type', 'name', 'self_size'].map((field) =>
    meta.node_fields.indexOf(field),
  ) as [number, number, number];
  const sizes = new Map<string, Size>();
  for (let at = 0; at < nodes.length; at += meta.node_fields.length) {
    const typeName = meta.node_types[0][nodes[at + type]!]!;
    const kind = NAMED_TYPES.includes(typeName) ? strings[nodes[at + name]!]! : `(${typeName})`;
    const { count = 0, bytes = 0 } = sizes.get(kind) ?? {};
    sizes.set(kind, { count: count + 1, bytes: bytes + nodes[at + size]! });
  }
  return sizes;
}

/** A line for each of the kinds that have grown most. */
export function heapGrowth(first: HeapSnapshot, last: HeapSnapshot): readonly string[] {
  const before = sizesOf(first);
  return [...sizesOf(last)]
    .map(([kind, { count, bytes }]) => ({
      kind,
      count: count - (before.get(kind)?.count ?? 0),
      bytes: bytes - (before.get(kind)?.bytes ?? 0),
    }))
    .filter(({ bytes }) => bytes > 0)
    .sort((one, other) => other.bytes - one.bytes)
    .slice(0, LINES_MAX)
    .map(({ kind, count, bytes }) => `${kind}: ${Math.round(bytes / 1024)} KiB, ${count} objects`);
}
