// Which messages of the gRPC port may use the reserve of bytes while they arrive.

import { expect, it, onTestFinished, vi } from 'vitest';
import { UnaryCall } from '../../../../src/server/grpc/unary-call.ts';
import { Admission, priorityOfBody } from '../../../../src/server/listener/admission.ts';

const MIB = 1024 * 1024;
const SUBMIT = { priority: 'admission', mayOverflow: true } as const;

it.each([
  [1_000, 0],
  [MIB / 2, 1],
])('a full node resets a message of %i bytes %i times at its first frame', (length, resets) => {
  const admission = new Admission({ inflightRequestsMax: 1, inflightBytesMax: MIB });
  expect(admission.tryReserveBytes(MIB, 'admission')).toBe(true);
  const host = {
    limits: { receiveTimeoutMs: 5_000, sendTimeoutMs: 5_000 },
    admission,
    messageBegan: () => vi.fn(),
    contentArrived: vi.fn(),
    requestAborted: vi.fn(),
  };
  const method = {
    path: '/dtmgimp.Dtm/Submit',
    priority: priorityOfBody(SUBMIT, 0),
    priorityOfLength: (bytes: number) => priorityOfBody(SUBMIT, bytes),
    messageBytesMax: MIB,
  };
  const stream = { reset: vi.fn() };
  const call = new UnaryCall({ stream: stream as never, headers: {} }, host, method, vi.fn());
  onTestFinished(() => call.closed());
  const frame = Buffer.alloc(100);
  frame.writeUInt32BE(length, 1);
  call.data(frame);
  expect(stream.reset).toHaveBeenCalledTimes(resets);
});
