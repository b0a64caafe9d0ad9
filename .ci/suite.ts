// A suite of CI, and the defaults of its common kinds.

import { CONFORMANCE, DEPLOY, INTEGRATION, type ProjectOptions, project } from './projects.ts';
import type { Step } from './step.ts';

export interface Suite extends Step {
  readonly lane: 'quick' | 'cluster' | 'system' | 'lab';
  /** An estimate, which only orders the long runs. */
  readonly seconds: number;
  /** `.ci/run release` has it instead of `.ci/run full`. */
  readonly isForRelease?: boolean;
  /** Its smoke test runs the tests with the tag `smoke`, with these differences. */
  readonly smoke?: Partial<Step>;
  /** Instead of a smoke test: the suite of the default run that tests the same area. */
  readonly coveredBy?: string;
}

export type More = Partial<Suite>;

/** The part of a suite that has a folder, and a project of the same name, to itself. */
export function inFolder(name: string, folder: string, options?: ProjectOptions): Step {
  return { name, files: [folder], projects: [project(name, [`${folder}**/*.test.ts`], options)] };
}

/** Each of `paths` is a folder of test/cluster/integration, or a file without its suffix. */
export function integration(name: string, seconds: number, paths: string, more: More = {}): Suite {
  return {
    name,
    lane: 'cluster',
    seconds,
    projects: [INTEGRATION],
    files: paths
      .split(' ')
      .map((path) => `test/cluster/integration/${path}${path.endsWith('/') ? '' : '.test.ts'}`),
    needs: ['build'],
    ...more,
  };
}

/** Each of `paths` is in test/deploy. */
export function deploy(name: string, seconds: number, paths: string, more: More = {}): Suite {
  return {
    name,
    lane: 'system',
    seconds,
    projects: [DEPLOY],
    files: paths.split(' ').map((path) => `test/deploy/${path}`),
    needs: ['build', 'debian', 'tools'],
    smoke: { needs: ['build', 'debian'] },
    node: 24,
    ...more,
  };
}

/** Debian's packages have PostgreSQL and Go. */
export function conformance(name: string, seconds: number, files: string, more: More = {}): Suite {
  return {
    name,
    lane: 'system',
    seconds,
    projects: [CONFORMANCE],
    files: files.split(' ').map((file) => `test/sdk/conformance/${file}.test.ts`),
    needs: ['build', 'debian', 'go-drivers'],
    ...more,
  };
}
