// The unit of a CI run: a suite, or a setup that suites need.

import type { Project } from './projects.ts';

export interface Step {
  readonly name: string;
  /** For bash. */
  readonly command?: string;
  /** What `command` must print, if it also exits with 0 after it has skipped its tests. */
  readonly prints?: RegExp;
  /** Without a `command`, Vitest runs these. vitest.config.ts has the projects of all suites. */
  readonly projects?: readonly Project[];
  /** Selects these test files of the projects, or these folders. */
  readonly files?: readonly string[];
  /** Selects the tests whose names match one of these regular expressions. Each must select a test. */
  readonly testNames?: readonly string[];
  /** Selects the tests that have this tag. */
  readonly tag?: 'release';
  /** Every default run has it. It fails if it skips a test. */
  readonly isCore?: boolean;
  /** The setups that must have passed. */
  readonly needs?: readonly string[];
  /** A line of Node that users should run. Absent: the installed one. */
  readonly node?: 24 | 26;
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Absent: it gets a network namespace, which reaches no registry.
   * `host`: it opens ports in the machine's network, so only one such step runs at a time.
   * `noPorts`: it opens none.
   */
  readonly network?: 'host' | 'noPorts';
  /**
   * `busy`: it never waits, so it gets a lower priority.
   * `waiting`: it mostly waits, so one such step may run beside two others.
   * `download`: it takes no slot. Downloads run in turn, because apt and micromamba hold locks.
   * `first`: the steps after it wait for its end.
   * `alone`: nothing runs beside it.
   */
  readonly load?: 'busy' | 'waiting' | 'download' | 'first' | 'alone' | undefined;
}
