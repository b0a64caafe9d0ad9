// Encodes the two protobuf messages that a node builds for its calls of services. Pure.

import protobuf from 'protobufjs/minimal.js';

/** The wire type of bytes, strings and messages. */
const LENGTH_DELIMITED = 2;
/** A valid request of Dapr has two fields. */
const FIELDS_MAX = 16;

/**
 * A workflow callback's request, `WorkflowData{1 Data}` of proto/workflow.proto (docs/internals/protocol.md
 * §3.5).
 */
export function encodeWorkflowData(data: Uint8Array): Uint8Array {
  // proto3 leaves a default value out.
  return data.length === 0 ? data : bytesField(1, data);
}

export interface DaprInvocation {
  readonly app: string;
  readonly method: string;
}

/**
 * Sets `id` and `method` in Dapr's `InvokeServiceRequest{1 id, 3 message{1 method}}`, because
 * clients leave them to the coordinator. Undefined if the payload is not such a request.
 */
export function withInvocation(
  payload: Uint8Array,
  { app, method }: DaprInvocation,
): Uint8Array | undefined {
  const nestedMessages = nestedMessagesIn(payload);
  if (nestedMessages === undefined) return undefined;
  // If a field occurs twice, the last one wins.
  const message = Buffer.concat([...nestedMessages, bytesField(1, Buffer.from(method))]);
  return Buffer.concat([bytesField(1, Buffer.from(app)), bytesField(3, message)]);
}

function nestedMessagesIn(request: Uint8Array): Uint8Array[] | undefined {
  const reader = protobuf.Reader.create(request);
  const messages: Uint8Array[] = [];
  try {
    for (let count = 0; reader.pos < reader.len; count += 1) {
      const tag = reader.uint32();
      if (tag % 8 !== LENGTH_DELIMITED || count === FIELDS_MAX) return undefined;
      const bytes = reader.bytes();
      if (tag >>> 3 === 3) messages.push(bytes);
    }
  } catch {
    return undefined;
  }
  return messages;
}

function bytesField(number: number, data: Uint8Array): Uint8Array {
  return protobuf.Writer.create()
    .uint32((number << 3) | LENGTH_DELIMITED)
    .bytes(data)
    .finish();
}
