// A text setting keeps what was written, also where YAML or JSON would read a number.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { joiningSettings } from '../../../src/cli/init/node-settings.ts';
import { SETTINGS } from '../../../src/server/config/schema.ts';
import type { Findings } from '../../../src/server/config/sources.ts';
import { parseSetting } from '../../../src/server/config/values.ts';
import { readYaml } from '../../../src/server/config/yaml-file.ts';
import { load } from '../../support/load-config.ts';

const TEXT_PATHS = [...SETTINGS].filter(([, { kind }]) => kind === 'text').map(([path]) => path);
const numerals = fc.stringMatching(
  /^(?:[+-]?0{0,2}\d{1,25}(?:\.\d{1,3}0?)?|\d{1,9}e\d{1,3}|0x[0-9a-f]{1,20}|0o[0-7]{1,5})$/,
);

/** What the setting at `path` is set to last. */
function valueIn(yaml: string, path: string): unknown {
  const findings: Findings = { assignments: [], problems: [], warnings: [] };
  readYaml('node.yaml', yaml, findings);
  const assignment = findings.assignments.findLast((one) => one.path === path);
  return parseSetting(assignment?.value, SETTINGS.get(path)!);
}

it('every text setting keeps its digits in YAML, however its key is written', () => {
  fc.assert(
    fc.property(numerals, (value) => {
      for (const path of TEXT_PATHS)
        for (const yaml of [
          `${path.replace('.', ':\n  ')}: ${value}`,
          `HttpPort: &alias ${value}\n${path}: *alias`,
        ])
          expect(valueIn(yaml, path), yaml).toEqual({ ok: true, value });
    }),
    { numRuns: 5, examples: [['243861220627644837']] },
  );
});

it('the settings that the CLI derives for a new host keep them too', () => {
  fc.assert(
    fc.property(numerals, (value) => {
      const template = `listen:\n  httpPort: 1\n  peerPort: 2\ncluster:\n  expect: 3\ntls:\nsecurity:\n  jwtAudience: ${value}\n`;
      const { text } = joiningSettings('10.0.0.4', template);
      expect(valueIn(text, 'security.jwtAudience')).toEqual({ ok: true, value });
      expect(text).toContain('\n  join: true\ntls:\n');
    }),
  );
});

it('a number in JSON that has lost digits is no text', () => {
  const setting = SETTINGS.get('security.jwtAudience')!;
  expect(parseSetting(JSON.parse('243861220627644837'), setting)).toMatchObject({ ok: false });
});

it.each(['+08', '8.0', '-3.50'])('%s is a time zone offset', (hours) => {
  const { config } = load({ yaml: `api:\n  timeZoneOffset: ${hours}` });
  expect(Number(config.api.timeZoneOffset)).toBe(Number(hours));
});
