// Compresses the built files once, so that no node spends its time on it.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, constants, gzipSync } from 'node:zlib';

/** The two higher qualities would take longer than the whole build. */
const BROTLI = { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } };

const assets = join(import.meta.dirname, '../dist/console/assets');
for (const name of readdirSync(assets).filter((one) => /\.(js|css|svg)$/.test(one))) {
  const path = join(assets, name);
  const bytes = readFileSync(path);
  writeFileSync(`${path}.br`, brotliCompressSync(bytes, BROTLI));
  writeFileSync(`${path}.gz`, gzipSync(bytes, { level: 9 }));
}
