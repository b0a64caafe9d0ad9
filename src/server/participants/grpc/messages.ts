// Encodes the two protobuf messages that a node builds for its calls of services. They have only
// three fields, which is not worth a library. Pure.

/** The wire type of bytes, strings and messages. */
const LENGTH_DELIMITED = 2;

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
  const fields = fieldsIn(payload);
  if (fields === undefined) return undefined;
  const nestedMessages = fields.filter(([number]) => number === 3).map(([, bytes]) => bytes);
  // If a field occurs twice, the last one wins.
  const message = Buffer.concat([...nestedMessages, bytesField(1, Buffer.from(method))]);
  return Buffer.concat([bytesField(1, Buffer.from(app)), bytesField(3, message)]);
}

/** A valid request has two fields. */
const FIELDS_MAX = 16;

function fieldsIn(message: Uint8Array): (readonly [number, Uint8Array])[] | undefined {
  const fields: (readonly [number, Uint8Array])[] = [];
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; scale < 2 ** 35 && at < message.length; scale *= 0x80) {
      const byte = message[at++] ?? 0;
      value += (byte % 0x80) * scale;
      if (byte < 0x80) return value;
    }
    return Number.POSITIVE_INFINITY;
  };
  while (at < message.length) {
    const [tag, length] = [varint(), varint()];
    const isComplete = tag % 8 === LENGTH_DELIMITED && at + length <= message.length;
    if (!isComplete || fields.length === FIELDS_MAX) return undefined;
    fields.push([Math.floor(tag / 8), message.subarray(at, at + length)]);
    at += length;
  }
  return fields;
}

function bytesField(number: number, data: Uint8Array): Uint8Array {
  const head = [(number << 3) | LENGTH_DELIMITED];
  let rest = data.length;
  while (rest >= 0x80) {
    head.push((rest % 0x80) + 0x80);
    rest = Math.floor(rest / 0x80);
  }
  head.push(rest);
  const message = new Uint8Array(head.length + data.length);
  message.set(head);
  message.set(data, head.length);
  return message;
}
