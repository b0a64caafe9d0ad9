// The key of the recorded backups. It protects nothing.

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export const RECORDED = fileURLToPath(
  new URL('../../../support/fixtures/backups-0.12.0', import.meta.url),
);
export const KEY_FILE = `${RECORDED}/key.txt`;
export const [, RECIPIENT = '', SECRET_KEY = ''] =
  /(age1\w+)\s+(\S+)/.exec(readFileSync(KEY_FILE, 'utf8')) ?? [];
