// `npm run manifests` gives the chart the version of the package and the monitoring files, and makes the plain manifests from it.

import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { CHART, MONITORING_FILES, PACKAGE, PLAIN, plainManifests } from './chart.ts';

const file = join(CHART, 'Chart.yaml');
const chart = readFileSync(file, 'utf8');
writeFileSync(file, chart.replace(/^(version|appVersion): .*/gm, `$1: ${PACKAGE.version}`));
// npm leaves symbolic links out of a package, and Helm warns of them.
for (const path of MONITORING_FILES) copyFileSync(path, join(CHART, 'files', basename(path)));
writeFileSync(join(PLAIN, 'assent.yaml'), plainManifests());
