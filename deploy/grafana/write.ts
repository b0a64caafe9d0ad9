// `npm run manifests` writes the JSON files of this folder.

import { writeFileSync } from 'node:fs';
import { DASHBOARDS } from './dashboards.ts';

for (const dashboard of DASHBOARDS) {
  writeFileSync(new URL(`${dashboard.uid}.json`, import.meta.url), JSON.stringify(dashboard));
}
