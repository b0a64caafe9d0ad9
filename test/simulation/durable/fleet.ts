// The programs of one application. They crash, freeze or shut down, and are deployed again.

import { RefusedError } from '../../../src/client/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import type { Answer } from '../bank.ts';
import type { Prng } from '../prng.ts';
import type { ScenarioWorld } from '../scenario.ts';
import { type Deploy, Program } from './program.ts';

const PROGRAMS = 3;
/** Longer than a client's request may take, unless its program has crashed. */
const TIMEOUT_MS = 30_000;

export class Fleet<Input> {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #application: Deploy<Input>;
  readonly #programs: Program<Input>[] = [];

  constructor(world: ScenarioWorld, random: Prng, application: Deploy<Input>) {
    this.#world = world;
    this.#random = random;
    this.#application = application;
  }

  start(): void {
    for (let at = 0; at < PROGRAMS; at++) this.#deploy(at);
  }

  /** A callback reaches any of them. */
  serve({ gid, op }: BranchCall): Promise<Answer> {
    return this.#random.pick(this.#programs).serve(gid, op);
  }

  harm(): void {
    const random = this.#random;
    const at = random.int(PROGRAMS);
    const program = this.#programs[at]!;
    const harm = random.pick(['crash', 'freeze', 'close']);
    if (program.isDead) return;
    this.#world.note(0, 'program', `${at} ${harm}`);
    if (harm === 'freeze') {
      program.freeze(random.between(100, 14_000));
      return;
    }
    if (harm === 'crash') program.crash();
    else void program.worker.close();
    this.#world.time.after(
      random.between(0, 4_000),
      () => this.#programs[at] === program && this.#deploy(at),
    );
  }

  /** Repeats it in any program until the cluster answers. False: it was refused. */
  async insist(
    random: Prng,
    request: (program: Program<Input>) => Promise<unknown>,
  ): Promise<boolean> {
    const { client } = this.#world;
    for (;;) {
      const program = random.pick(this.#programs);
      const asked = program.isDead
        ? Promise.resolve(undefined)
        : request(program).then(() => true, answerOf);
      const isAccepted = await Promise.race([asked, client.pause(TIMEOUT_MS)]);
      if (isAccepted !== undefined) return isAccepted;
      await client.pause(random.between(100, 1_000));
    }
  }

  #deploy(at: number): void {
    const random = this.#random.split(`program ${at} ${this.#world.time.nowMs}`);
    this.#programs[at] = new Program(this.#world, random, this.#application, at);
  }
}

/** False: refused. Undefined: no answer. */
export function answerOf(error: Error & { code?: string }): false | undefined {
  if (error instanceof RefusedError) return false;
  if (error.code === 'UNAVAILABLE' || error.message === 'this worker is closed') return undefined;
  throw error;
}
