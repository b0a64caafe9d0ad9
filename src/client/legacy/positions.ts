// Derives the ids that one attempt of a call has omitted from the positions of their requests.

import { gidFrom } from '../core/gid.ts';
import { type Position, Sequence } from './id-sequence.ts';

/** The target of the gids that the application reads before their request is sent. */
const READ_GIDS = 'read';

/**
 * Stores at `position` that its request has the gid `gid`, or with an empty one that it has no
 * request. Throws a GidTakenError if the position holds something else.
 */
export type Claim = (position: string, gid: string, isRemembered: boolean) => Promise<void>;

/** Has only `send` if that rejects. An Attempt of 0.29 passes no id to the request. */
export interface PositionalId {
  readonly value?: string;
  send<T>(request: (isRemembered: boolean, id?: string) => Promise<T>): Promise<T>;
}

type Send = <T>(request: (isRemembered: boolean) => Promise<T>, id: string) => Promise<T>;

export class Positions {
  readonly sequences = new Map<string, Sequence>();
  readonly #key: readonly string[];
  readonly #send: Send;
  #createdGids = 0;
  #lastClaim: Claim | undefined;

  constructor(key: readonly string[], send: Send) {
    this.#key = key;
    this.#send = send;
  }

  /**
   * The position is taken when the request is sent, so that none stays empty (DI1). A gid that is
   * read before cannot be that of a position, so the position stores a claim for it.
   */
  derive(target: string, claim: Claim | undefined): PositionalId {
    let position: Position | undefined;
    let readGid: string | undefined;
    let isClaimed = false;
    if (target === '') this.#createdGids += 1;
    const created = target === '' ? this.#createdGids : 0;
    this.#lastClaim = claim ?? this.#lastClaim;
    const nextPosition = (of = target): Position => this.#sequenceOf(of).nextPosition();
    const send: PositionalId['send'] = (request) => {
      if (position === undefined) this.#fillBefore(created);
      else position.isFixed = true;
      position ??= nextPosition();
      const own = position;
      const sendNow = async (isRemembered: boolean) => {
        if (readGid !== undefined && !isClaimed) await claim?.(own.id, readGid, isRemembered);
        isClaimed = true;
        return await request(isRemembered, readGid ?? own.id);
      };
      return this.#sequenceOf(target).send(own, () => this.#send(sendNow, readGid ?? own.id));
    };
    return {
      send,
      get value(): string {
        if (position === undefined && claim !== undefined) readGid ??= nextPosition(READ_GIDS).id;
        if (readGid !== undefined) return readGid;
        position ??= nextPosition();
        position.isFixed = true;
        return position.id;
      },
    };
  }

  /**
   * 0.29 takes the position when a transaction is created, and may have stored it there. So it
   * must not be sent at an earlier one, and empty claims fill the gap.
   */
  #fillBefore(created: number): void {
    const claim = this.#lastClaim;
    if (claim === undefined || created === 0) return;
    const sequence = this.#sequenceOf('');
    while (sequence.count + 1 < created) {
      const position = sequence.nextPosition();
      const fill = (isRemembered: boolean) => claim(position.id, '', isRemembered);
      // The request that follows reports a failure (DI1).
      sequence.send(position, () => this.#send(fill, position.id)).catch(() => undefined);
    }
  }

  #sequenceOf(target: string): Sequence {
    // Transactions in flight have these gids, so the derivation must never change.
    const idAt = (count: number): string =>
      gidFrom([...this.#key, count, ...(target === '' ? [] : [target])]);
    const sequence = this.sequences.get(target) ?? new Sequence(idAt);
    this.sequences.set(target, sequence);
    return sequence;
  }
}
