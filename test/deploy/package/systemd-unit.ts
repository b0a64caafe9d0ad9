// Reads the files of deploy/systemd.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../support/pattern-pages.ts';

export const UNIT = join(ROOT, 'deploy/systemd/assent.service');
export const SAMPLE = join(ROOT, 'deploy/systemd/node.yaml');

export function unitValue(key: string): string {
  const value = new RegExp(`^${key}=(.*)$`, 'm').exec(readFileSync(UNIT, 'utf8'))?.[1];
  if (value === undefined) throw new Error(`the unit has no ${key}`);
  return value;
}
