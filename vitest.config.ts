// The projects are those of CI's suites. `npx vitest run PATH` runs any test file or folder.

import { defineConfig } from 'vitest/config';
import { SUITES } from './.ci/suites.ts';

const PROJECTS = new Set(SUITES.flatMap(({ projects = [] }) => projects));

export default defineConfig({ test: { projects: [...PROJECTS].map((test) => ({ test })) } });
