// The gids and signal ids that the application has not chosen. Outside handlers, steps and
// workflow functions they are random.

import { ADVICE } from '../legacy/id-sequence.ts';
import type { Claim } from '../legacy/positions.ts';
import { randomUnlessStored } from '../legacy/stored-gids.ts';
import {
  type Attempt,
  currentAttempt,
  type DerivedId,
  type Request,
  type RequestId,
  rememberedIfPossible,
  withheld,
} from './attempt.ts';
import { withDoubt } from './doubt.ts';
import { onceWarner } from './errors.ts';
import { newGid } from './gid.ts';

const RANDOM = `a handler or a step has started a transaction or sent a signal without an id, so a retry of the call would start or send it again. ${ADVICE}`;
const DEPRECATED = `a handler or a step has started a transaction or sent a signal without an id. Such requests are numbered in order. If a retry skips one, as in a loop over unpaid items, the next request gets its number and never runs, so the client of createClient rejects this. ${ADVICE}`;
const IS_REQUIRED = 'it is in a handler, a step or other code that can be retried';

const warnOnce = onceWarner();

/** What a missing id means in a handler or a step. A workflow's function never gets a random one. */
export type MissingIds = 'required' | 'position' | 'random';

interface IdOptions {
  /** Ids are counted for each target. It is empty for gids. */
  readonly target?: string;
  readonly random?: () => string;
  /** Needed if the application can read the id before its request is sent. */
  readonly claim?: Claim | undefined;
  /** Undefined for a schedule's trigger without the defaults of 1.0, whose id is optional. */
  readonly missingIds?: MissingIds;
  /** Asks the cluster about a gid. */
  readonly exists?: (gid: string) => Promise<boolean>;
}

/** `given`, or else a default id. */
export function requestId(given: string | undefined, options: IdOptions = {}): RequestId {
  const { missingIds, target = '', random = newGid, claim, exists } = options;
  const attempt = currentAttempt();
  const fixed = fixedId(given ?? random(), attempt, options);
  if (typeof given === 'string' || attempt === undefined || attempt.isOver) return fixed;
  const { call } = attempt;
  // A job queue hands the async context of a call on to the jobs of other requests.
  if (missingIds !== 'position' && call?.hasEnded() === true) return fixed;
  if (missingIds === 'required') return idOf(withheld(IS_REQUIRED), fixed);
  const byPosition = (): RequestId => idOf(attempt.nextId(target, claim), fixed);
  if (missingIds !== 'random' || call === undefined) {
    if (missingIds !== undefined) warnOnce(DEPRECATED);
    return byPosition();
  }
  warnOnce(RANDOM);
  if (exists === undefined) return fixed;
  return randomUnlessStored(attempt, () => exists(call.firstGid()), fixed, byPosition());
}

function idOf(id: DerivedId | undefined, random: RequestId): RequestId {
  if (id === undefined) return random;
  return {
    attempt: id.attempt,
    get value(): string {
      return id.value ?? random.value;
    },
    send: (request) => id.send((isRemembered, own = id.value ?? '') => request(isRemembered, own)),
  };
}

function fixedId(value: string, attempt: Attempt | undefined, options: IdOptions): RequestId {
  const send = <T>(request: Request<T>): Promise<T> => {
    const sendAs = (isRemembered: boolean): Promise<T> => request(isRemembered, value);
    if (attempt === undefined) return sendAs(false);
    // Programs without requireIds may reuse their own gids after the retention.
    const isRemembered = options.missingIds === 'required' && !attempt.isOver;
    const sendNow = (): Promise<T> => (isRemembered ? rememberedIfPossible(sendAs) : sendAs(false));
    return attempt.send(sendNow).catch((error: unknown) => {
      throw attempt.isOver ? error : withDoubt(error);
    });
  };
  return { value, send };
}
