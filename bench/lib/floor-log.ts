// The log of the floor (bench/lib/floor.ts): a file that is only ever written, and what carries its records
// from the leader to the followers.

import {
  closeSync,
  fdatasync,
  fdatasyncSync,
  fsyncSync,
  openSync,
  write,
  writeSync,
} from 'node:fs';
import type { Socket } from 'node:net';

const MIB = 1024 * 1024;
const FILE_BYTES = 64 * MIB;

/**
 * Filled with zeroes ahead, since a file that grows costs more at every flush. At its end the writer
 * begins again at its start: nobody reads these records.
 */
export class FloorFile {
  readonly #fd: number;
  #position = 0;

  constructor(path: string) {
    this.#fd = openSync(path, 'w');
    const zeroes = Buffer.alloc(4 * MIB);
    for (let at = 0; at < FILE_BYTES; at += zeroes.length)
      writeSync(this.#fd, zeroes, 0, zeroes.length, at);
    fsyncSync(this.#fd);
  }

  /** Written and flushed by other threads, so that this one can go on. */
  append(records: Buffer, onFlushed: () => void): void {
    write(this.#fd, records, 0, records.length, this.#placeFor(records), (error) => {
      if (error !== null) throw error;
      fdatasync(this.#fd, (flushError) => {
        if (flushError !== null) throw flushError;
        onFlushed();
      });
    });
  }

  /** The cheapest way, for a process that has nothing else to do meanwhile. */
  appendAndWait(records: Buffer): void {
    writeSync(this.#fd, records, 0, records.length, this.#placeFor(records));
    fdatasyncSync(this.#fd);
  }

  close(): void {
    closeSync(this.#fd);
  }

  #placeFor({ length }: Buffer): number {
    const place = this.#position + length > FILE_BYTES ? 0 : this.#position;
    this.#position = place + length;
    return place;
  }
}

const NUMBER_BYTES = 4;

/** A batch of records on its way to a follower: its length, its number, the records. */
export function sendBatch(follower: Socket, number: number, records: Buffer): void {
  const head = Buffer.allocUnsafe(2 * NUMBER_BYTES);
  head.writeUInt32LE(records.length, 0);
  head.writeUInt32LE(number, NUMBER_BYTES);
  follower.cork();
  follower.write(head);
  follower.write(records);
  follower.uncork();
}

export function receiveBatches(
  leader: Socket,
  onBatch: (number: number, records: Buffer) => void,
): void {
  let rest: Buffer = Buffer.alloc(0);
  leader.on('data', (data: Buffer) => {
    let bytes = rest.length === 0 ? data : Buffer.concat([rest, data]);
    while (bytes.length >= 2 * NUMBER_BYTES) {
      const end = 2 * NUMBER_BYTES + bytes.readUInt32LE(0);
      if (bytes.length < end) break;
      onBatch(bytes.readUInt32LE(NUMBER_BYTES), bytes.subarray(2 * NUMBER_BYTES, end));
      bytes = bytes.subarray(end);
    }
    rest = bytes;
  });
}

/** Tells the leader up to which batch everything is on the follower's disk. */
export function acknowledge(leader: Socket, number: number): void {
  const answer = Buffer.allocUnsafe(NUMBER_BYTES);
  answer.writeUInt32LE(number, 0);
  leader.write(answer);
}

export function receiveAcknowledgements(
  follower: Socket,
  onFlushed: (number: number) => void,
): void {
  let rest: Buffer = Buffer.alloc(0);
  follower.on('data', (data: Buffer) => {
    const bytes = rest.length === 0 ? data : Buffer.concat([rest, data]);
    const whole = bytes.length - (bytes.length % NUMBER_BYTES);
    if (whole > 0) onFlushed(bytes.readUInt32LE(whole - NUMBER_BYTES));
    rest = bytes.subarray(whole);
  });
}
