import { expect, it } from 'vitest';
import { DESCRIPTIONS_ZH } from '../../../console/src/pages/settings/descriptions-zh.ts';
import { SETTINGS } from '../../../src/server/config/schema.ts';

it('every setting has a Chinese description', () => {
  expect(Object.keys(DESCRIPTIONS_ZH).sort()).toEqual([...SETTINGS.keys()].sort());
});
