// What every case is made of.

import type { Attack } from './attack.ts';

export interface HostileCase {
  readonly name: string;
  /** What is sent, for the reader of the table. */
  readonly sends: string;
  /** Then the attack is cut off, and its connections close; 15 unless said. */
  readonly secondsMax?: number;
  /** Loads the machine for so long, or so much, that a busy one would fail it. Not part of CI. */
  readonly needsQuietMachine?: true;
  readonly attack: (attack: Attack) => Promise<void>;
}
