// Finds the subject of a request in dtm's protocol: a gid (read as dtm would read it), the topics,
// or nothing. The migration router sends the request to dtm or Assent accordingly (routing.ts).

import { gunzipSync } from 'node:zlib';
import protobuf from 'protobufjs/minimal.js';
import type { Subject } from './routing.ts';

/**
 * Only these paths are forwarded. A node could take a forwarded admin (/v1) request for one from a
 * local user, because it comes from the router's address.
 */
const HTTP_PATH =
  /^\/api\/(?:ping|json-rpc|dtmsvr\/(\w+)|dtmsvr\/(topic)\/(?!(?:\.|%2e){1,2}$)[^/\\]+)$/i;
const GRPC_PATH = /^\/(?:dtmgimp\.Dtm\/(\w+)|grpc\.health\.v1\.Health\/Check)$/;
const TOPIC_METHODS = /^(?:subscribe|unsubscribe|topic|deleteTopic)$/i;
const MESSAGE_BYTES_MAX = 64 * 1_024 * 1_024;

function subjectOfGid(gid: unknown): Subject {
  return typeof gid === 'string' && gid !== '' ? { gid } : 'nothing';
}

/** Reads a JSON field as dtm's Go decoder does: keys are case-insensitive, and the last wins. */
function fieldOf(object: unknown, name: string): unknown {
  const entries = Object.entries(typeof object === 'object' && object !== null ? object : {});
  return entries.findLast(([key, value]) => key.toLowerCase() === name && value !== null)?.[1];
}

/** Returns undefined if the request is not part of dtm's protocol. */
export function httpSubject(method: string, target: string, body: Buffer): Subject | undefined {
  const [path = '', query = ''] = target.split(/\?(.*)/s);
  const match = HTTP_PATH.exec(path);
  if (match === null) return undefined;
  if (TOPIC_METHODS.test(match[1] ?? match[2] ?? '')) return 'topics';
  if (method !== 'POST') {
    // Node gives the bytes of a request line as Latin-1.
    return subjectOfGid(new URLSearchParams(Buffer.from(query, 'latin1').toString()).get('gid'));
  }
  let request: unknown;
  try {
    request = JSON.parse(body.toString());
  } catch {
    return 'nothing';
  }
  if (path.endsWith('json-rpc')) return subjectOfGid(fieldOf(fieldOf(request, 'params'), 'gid'));
  const gid = fieldOf(request, 'gid');
  // dtm strips these characters only here, and not over JSON-RPC or gRPC.
  return subjectOfGid(typeof gid === 'string' && gid.replace(/[\n\r;]/g, ''));
}

export function isGrpcPath(path: string): boolean {
  return GRPC_PATH.test(path);
}

export function grpcSubject(path: string, frame: Buffer): Subject {
  const method = GRPC_PATH.exec(path)?.[1];
  if (method === undefined) return 'nothing';
  if (TOPIC_METHODS.test(method)) return 'topics';
  try {
    const message = frame.subarray(5);
    const plain =
      frame[0] === 1 ? gunzipSync(message, { maxOutputLength: MESSAGE_BYTES_MAX }) : message;
    return subjectOfGid(protobufGidOf(plain));
  } catch {
    return 'nothing';
  }
}

/** The protobuf tag of the length-delimited field 1, which is the gid in every request. */
const GID_TAG = 0x0a;

/** The last occurrence counts. @throws if the message is malformed */
function protobufGidOf(message: Buffer): string | undefined {
  const reader = protobuf.Reader.create(message);
  let gid: string | undefined;
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag === GID_TAG) gid = reader.string();
    else reader.skipType(tag % 8);
  }
  return gid;
}
