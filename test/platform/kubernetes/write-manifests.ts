// `npm run manifests` gives the chart the version of the package, and makes the plain manifests from it.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CHART, PACKAGE, PLAIN, plainManifests } from './chart.ts';

const file = join(CHART, 'Chart.yaml');
const chart = readFileSync(file, 'utf8');
writeFileSync(file, chart.replace(/^(version|appVersion): .*/gm, `$1: ${PACKAGE.version}`));
writeFileSync(join(PLAIN, 'assent.yaml'), plainManifests());
