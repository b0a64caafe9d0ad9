// Encodes a message topic, which is stored under its name: its version, its timestamps, and each
// subscriber's URL and remark, in the order of subscription.

import { packVersioned, unpackVersioned } from './format.ts';

/** A topic as stored (docs/internals/protocol.md §6). */
export interface Topic {
  readonly name: string;
  /** Starts at 1; one more with every subscribe and unsubscribe. */
  readonly version: number;
  readonly createTimeMs: number;
  readonly updateTimeMs: number;
  readonly subscribers: readonly Subscriber[];
}

interface Subscriber {
  readonly url: string;
  readonly remark: string;
  /** The authenticated identity that subscribed the URL (execution/principals.ts), if known. */
  readonly by?: string;
  /** A client on another machine has subscribed it. */
  readonly isRemote?: true;
}

const TOPIC_VERSION = 1;

export function encodeTopic(topic: Topic): Uint8Array {
  const { version, createTimeMs, updateTimeMs, subscribers } = topic;
  // Every subscribe encodes the whole topic, and `flatMap` would take most of its time.
  const flat: string[] = [];
  for (const { url, remark } of subscribers) flat.push(url, remark);
  const fields = [version, createTimeMs, updateTimeMs, flat];
  const authors = subscribers.map(({ by = '' }) => by);
  const remote = [...subscribers.keys()].filter((at) => subscribers[at]?.isRemote);
  if (remote.length > 0) return packVersioned(TOPIC_VERSION, [...fields, authors, remote]);
  return packVersioned(TOPIC_VERSION, authors.some(Boolean) ? [...fields, authors] : fields);
}

/** @throws {FormatError} The node must stop. */
export function decodeTopic(name: string, bytes: Uint8Array): Topic {
  const fields = unpackVersioned('topic', TOPIC_VERSION, bytes);
  const [version, createTimeMs, updateTimeMs, flat, authors, remote] = fields as readonly [
    number,
    number,
    number,
    readonly string[],
    (readonly string[])?,
    (readonly number[])?,
  ];
  const subscribers: Subscriber[] = [];
  const remotes = new Set(remote);
  for (let at = 0; at + 1 < flat.length; at += 2) {
    const plain = { url: flat[at] ?? '', remark: flat[at + 1] ?? '' };
    const subscriber = remotes.has(at / 2) ? ({ isRemote: true, ...plain } as const) : plain;
    const by = authors?.[at / 2] ?? '';
    subscribers.push(by === '' ? subscriber : { by, ...subscriber });
  }
  return { name, version, createTimeMs, updateTimeMs, subscribers };
}
