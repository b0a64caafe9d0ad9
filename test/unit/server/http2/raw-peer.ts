// The other end of a session, in memory: it sends any bytes, and lists the frames that it gets.

import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock } from '../../../support/manual-clock.ts';

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

export function frame(
  type: number,
  flags: number,
  id: number,
  ...parts: readonly Uint8Array[]
): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(9), ...parts]);
  bytes.writeUIntBE(bytes.length - 9, 0, 3);
  bytes.set([type, flags], 3);
  bytes.writeUInt32BE(id, 5);
  return bytes;
}

export function numbers(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) bytes.writeUInt32BE(value, 4 * at);
  return bytes;
}

export function setting(id: number, value: number): Buffer {
  return frame(4, 0, 0, Buffer.of(0, id), numbers(value));
}

/** The whole frames that `all` begins with. */
export function framesIn(all: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let bytes = all; bytes.length >= 9 && bytes.length >= 9 + bytes.readUIntBE(0, 3); ) {
    const end = 9 + bytes.readUIntBE(0, 3);
    const [type = 0, flags = 0] = bytes.subarray(3);
    frames.push({ type, flags, id: bytes.readUInt32BE(5), payload: bytes.subarray(9, end) });
    bytes = bytes.subarray(end);
  }
  return frames;
}

export class RawPeer {
  readonly clock = new ManualClock();
  readonly socket: Duplex;
  readonly parts = {
    clock: this.clock,
    headersMax: 16,
    headerBytesMax: 1_000,
    repeatedHeaders: new Set<string>(),
    closed: (why: string) => void this.closings.push(why),
  };
  readonly closings: string[] = [];
  #received = Buffer.alloc(0);
  #isReading = true;
  #unconfirmed: (() => void) | undefined;

  constructor() {
    this.socket = new Duplex({
      read: () => undefined,
      write: (bytes: Buffer, _encoding, done) => {
        const isPreface = bytes.toString('latin1', 0, 3) === 'PRI';
        this.#received = Buffer.concat([this.#received, bytes.subarray(isPreface ? 24 : 0)]);
        if (this.#isReading) done();
        else this.#unconfirmed = done;
      },
    });
  }

  set isReading(isReading: boolean) {
    this.#isReading = isReading;
    const confirm = this.#unconfirmed;
    this.#unconfirmed = undefined;
    confirm?.();
  }

  /** Sends the bytes as one read. Resolves to the frames that have come since the last time. */
  async send(...parts: readonly Uint8Array[]): Promise<readonly Frame[]> {
    if (parts.length > 0) this.socket.push(Buffer.concat(parts));
    await nextTurn();
    const frames = framesIn(this.#received);
    this.#received = Buffer.alloc(0);
    return frames;
  }
}
