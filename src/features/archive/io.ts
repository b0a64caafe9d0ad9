// The production `ExportIo`: S3 or a folder, gzip and random names. The simulator has its own.

import { randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { LiveSettings } from '../../server/config/index.ts';
import type { Egress } from '../../server/egress/index.ts';
import type { ExportIo } from './context.ts';
import { Folder } from './folder.ts';
import { Bucket } from './s3.ts';

const compress = promisify(gzip);

export function systemIo(settings: LiveSettings, egress: Egress): ExportIo {
  return {
    destination: (root, subpath, signal) =>
      root.startsWith('s3://')
        ? new Bucket(`${root.replace(/\/$/, '')}/${subpath}/`, settings.current.s3, egress, signal)
        : new Folder(root, subpath, signal),
    compress: (text, chunkSize) => compress(text, { chunkSize }),
    randomName: () => randomBytes(4).toString('hex'),
  };
}
