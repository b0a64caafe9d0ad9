// Resolves service names for HTTP and gRPC, with one lookup per name at a time and bounded
// concurrency.
//
// Node resolves names on half of libuv's thread pool, and a name whose DNS server is silent holds a
// thread for ten seconds. One service could otherwise take all of them, and block lookups for other
// services and for the cluster's nodes.
//
// So a name that failed last time is first probed by a query that needs no thread. The probe only
// shows whether its server responds. The result still comes from the thread, which also reads the
// hosts file.
//
// Invariant: names whose server is silent leave places to all others, and names that were not found
// last time leave some to those that were. So services that cannot be found do not hold up those
// that can.

import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

type Done = Parameters<LookupFunction>[2];

/** Whether a DNS server responds for a name, whatever its response is. */
export type Question = (name: string, done: (isAnswered: boolean) => void) => void;

/** Whether a name's server is silent, responds, or even resolved it last time. */
type Standing = 'silent' | 'answered' | 'found';

/** A name with a pending lookup. */
interface Wanted {
  readonly name: string;
  readonly sinceMs: number;
  readonly everyone: Done[];
  /** Its DNS server is probed first. Then it waits in the queue. */
  state: 'asked' | 'waiting' | 'lookedUp' | 'givenUp';
}

interface Lookup {
  readonly wanted: Wanted;
  readonly standing: Standing;
  readonly begin: () => void;
}

/** Of the eight that Node has for it with the recommended `UV_THREADPOOL_SIZE=16`. */
const LOOKUPS_MAX = 4;
/** Those that were not found last time. */
const NOT_FOUND_MAX = 3;
const SILENT_MAX = 2;
/** Each has a socket. */
const QUESTIONS_MAX = 256;
/** A lookup that fails sooner blocks nothing, so it does not count against the name. */
const SLOW_MS = 1_000;
/** By then the callers have timed out. A later call probes again. */
const WAIT_MS_MAX = 5_000;
/** Whose standing is remembered. */
const NAMES_MAX = 10_000;

export class NameLookups {
  readonly #ask: LookupFunction;
  readonly #question: Question;
  readonly #nowMs: () => number;
  /** In the order of their first request. */
  readonly #wanted = new Map<string, Wanted>();
  /** Questions that have not been put. */
  readonly #questions: (() => void)[] = [];
  #questionsRunning = 0;
  /** Lookups that have not started. */
  #queue: Lookup[] = [];
  readonly #running: Record<Standing, number> = { silent: 0, answered: 0, found: 0 };
  /** Of names about which no question is needed. The hosts file has localhost. */
  readonly #standings = new Map<string, Standing>();

  constructor(
    ask: LookupFunction = dns.lookup,
    question: Question = askServers,
    nowMs = () => performance.now(),
  ) {
    this.#ask = ask;
    this.#question = question;
    this.#nowMs = nowMs;
  }

  /** For `connect`. It is never asked about addresses. */
  readonly lookup: LookupFunction = (name, options, done) => {
    const { family = 0, hints = 0, all = false } = options;
    const key = JSON.stringify([name, family, hints, all]);
    this.#giveUpLate();
    const others = this.#wanted.get(key);
    if (others !== undefined) {
      others.everyone.push(done);
      return;
    }
    const wanted: Wanted = { name, sinceMs: this.#nowMs(), everyone: [done], state: 'asked' };
    this.#wanted.set(key, wanted);
    this.#findStanding(name, (standing) => {
      wanted.state = 'waiting';
      const begin = () => {
        const startedMs = this.#nowMs();
        wanted.state = 'lookedUp';
        this.#running[standing] += 1;
        this.#ask(name, options, (...result) => {
          this.#running[standing] -= 1;
          this.#wanted.delete(key);
          if (result[0] === null) this.#remember(name, 'found');
          else if (this.#nowMs() - startedMs >= SLOW_MS) this.#failedSlowly(name, standing);
          this.#giveUpLate();
          this.#beginNext();
          for (const one of wanted.everyone) one(...result);
        });
      };
      this.#queue.push({ wanted, standing, begin });
      this.#beginNext();
    });
  };

  #findStanding(name: string, found: (standing: Standing) => void): void {
    const known = name === 'localhost' ? 'found' : this.#standings.get(name);
    if (known !== undefined) {
      found(known);
      return;
    }
    this.#questions.push(() => {
      this.#questionsRunning += 1;
      this.#question(name, (isAnswered) => {
        this.#questionsRunning -= 1;
        this.#giveUpLate();
        this.#putNextQuestion();
        found(isAnswered ? 'answered' : 'silent');
      });
    });
    this.#putNextQuestion();
  }

  #putNextQuestion(): void {
    if (this.#questionsRunning < QUESTIONS_MAX) this.#questions.shift()?.();
  }

  #beginNext(): void {
    const at = this.#queue.findIndex(({ standing }) => this.#hasPlace(standing));
    if (at !== -1) this.#queue.splice(at, 1)[0]?.begin();
  }

  #hasPlace(standing: Standing): boolean {
    const { silent, answered, found } = this.#running;
    if (silent + answered + found >= LOOKUPS_MAX) return false;
    if (standing === 'found') return true;
    return silent + answered < NOT_FOUND_MAX && (standing === 'answered' || silent < SILENT_MAX);
  }

  /** Times out the names that are still queued. */
  #giveUpLate(): void {
    const untilMs = this.#nowMs() - WAIT_MS_MAX;
    let isAnyGivenUp = false;
    for (const [key, wanted] of this.#wanted) {
      if (wanted.sinceMs > untilMs) break;
      if (wanted.state !== 'waiting') continue;
      isAnyGivenUp = true;
      wanted.state = 'givenUp';
      this.#wanted.delete(key);
      const error = Object.assign(new Error(`getaddrinfo EAI_AGAIN ${wanted.name}`), {
        code: 'EAI_AGAIN',
      });
      // The callback may request the next name.
      process.nextTick(() => {
        for (const one of wanted.everyone) one(error, '');
      });
    }
    if (!isAnyGivenUp) return;
    this.#queue = this.#queue.filter(({ wanted }) => wanted.state !== 'givenUp');
  }

  #failedSlowly(name: string, standing: Standing): void {
    // Its server may only have been away for a while, so next time the question is put.
    if (standing === 'found') this.#standings.delete(name);
    // The question did not show how slow it is, and would not next time.
    else if (standing === 'answered') this.#remember(name, 'silent');
  }

  #remember(name: string, standing: Standing): void {
    if (this.#standings.size >= NAMES_MAX) this.#standings.clear();
    this.#standings.set(name, standing);
  }
}

/** Two tries, so that one lost packet does not mark a name silent. Both take about 2 s. */
const PATIENCE = { timeout: 500, tries: 2 };

const askServers: Question = (name, done) => {
  // A new resolver each time, because a long-lived one would miss changed name servers.
  const resolver = new dns.Resolver(PATIENCE);
  resolver.resolve4(name, (error) => done(error?.code !== dns.TIMEOUT));
};
