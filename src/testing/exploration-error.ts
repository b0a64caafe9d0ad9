import { recognize } from '../client/errors.ts';
import { isError } from '../client/realms.ts';
import type { Failure, Finding } from './types.ts';

/** The shortest sequence of failures that an application does not survive. */
export class ExplorationError extends Error implements Finding {
  override readonly name: string = 'ExplorationError';
  readonly problem: Finding['problem'];
  readonly failures: readonly Failure[];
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

recognize(
  ExplorationError,
  (value) => isError(value) && value.name === 'ExplorationError' && 'story' in value,
);
