// A rule that has only seen series written by hand may be unable to fire on a real node.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RULES } from '../monitoring/rules.ts';

/** The alerts that fire only in promtool, each with the reason why no drill can provoke it. */
const NOT_DRILLED: Readonly<Record<string, string>> = {};

it('every alert is either drilled or listed with its reason', () => {
  const drilled = readdirSync(import.meta.dirname)
    .map((name) => readFileSync(join(import.meta.dirname, name), 'utf8'))
    .flatMap((text) => text.match(/^ +(?:await )?site\.raises\(\s*\[[^\]]*/gm) ?? [])
    .flatMap((call) => call.match(/Assent\w+/g) ?? []);
  expect([...new Set(drilled), ...Object.keys(NOT_DRILLED)].toSorted()).toEqual(
    RULES.flatMap(({ alert }) => alert ?? []).toSorted(),
  );
});
