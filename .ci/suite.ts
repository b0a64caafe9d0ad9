// A suite of CI, and the defaults of its common kinds.

import { CONFORMANCE, DEPLOY, INTEGRATION, type ProjectOptions, project } from './projects.ts';
import type { Step } from './step.ts';

export interface Suite extends Step {
  /** Its usual wall time beside another suite. The slices are balanced by this estimate. */
  readonly seconds: number;
  /** Why no slice has it, but only `.ci/run release`. */
  readonly releaseOnly?: string;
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
    seconds,
    projects: [DEPLOY],
    files: paths.split(' ').map((path) => `test/deploy/${path}`),
    needs: ['build', 'debian', 'tools'],
    node: 24,
    ...more,
  };
}

/** Debian's packages have PostgreSQL and Go. */
export function conformance(name: string, seconds: number, files: string, more: More = {}): Suite {
  return {
    name,
    seconds,
    projects: [CONFORMANCE],
    files: files.split(' ').map((file) => `test/sdk/conformance/${file}.test.ts`),
    needs: ['build', 'debian', 'go-drivers'],
    ...more,
  };
}
