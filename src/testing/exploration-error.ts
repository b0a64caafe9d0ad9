import { extendInstanceOf } from '../client/core/errors.ts';
import { isError } from '../client/core/realms.ts';
import type { Failure, Finding } from './types.ts';

/**
 * Thrown when fault injection breaks an application. It holds the shortest sequence of injected
 * failures that does so.
 */
export class ExplorationError extends Error implements Finding {
  override readonly name: string = 'ExplorationError';
  readonly problem: Finding['problem'];
  readonly failures: readonly Failure[];
  /** The timeline of the failing run, one line for each event. */
  readonly story: readonly string[];
  readonly seed: string;

  constructor(message: string, finding: Finding, cause: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.problem = finding.problem;
    this.failures = finding.failures;
    this.story = finding.story;
    this.seed = finding.seed;
  }
}

// Makes `instanceof` also accept an error from another copy of this class.
extendInstanceOf(
  ExplorationError,
  (value) => isError(value) && value.name === 'ExplorationError' && 'story' in value,
);
