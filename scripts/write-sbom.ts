// The last step of `npm run build`: lists in the SBOM what both bundlers have included. The client
// is not bundled, and has no dependencies.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './bundle.ts';
import { bundledLicensesText, packagesListedIn } from './licenses.ts';
import { npmComponent, SBOM, sbomText } from './sbom.ts';

const packages = packagesListedIn(bundledLicensesText(ROOT));
writeFileSync(join(ROOT, SBOM), sbomText(packages.map(npmComponent)));
