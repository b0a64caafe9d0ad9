// Rewrites docs/openapi.json from the contract: `npm run docs`.

import { writeFileSync } from 'node:fs';
import { openApiDocument } from '../../src/server/admin/openapi.ts';

writeFileSync(
  new URL('../../docs/openapi.json', import.meta.url),
  JSON.stringify(openApiDocument()),
);
