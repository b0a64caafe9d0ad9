// The lists of the documentation against the code. These have no table in the code, so
// they are not generated (test/unit/docs/generated.test.ts).

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { alertBody } from '../../../src/server/dtm/alert-payload.ts';
import { EXIT } from '../../../src/server/node/exit.ts';
import { ALERT } from '../../support/alert.ts';

function read(path: string): string {
  return readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
}
function numbers(text: string, pattern: RegExp): readonly number[] {
  const found = [...text.matchAll(pattern)].map(([, digits = '']) =>
    Number(digits.replaceAll('_', '')),
  );
  return [...new Set(found)].sort((a, b) => a - b);
}

describe('docs/reference/errors.md', () => {
  it('lists every code that the process ends with', () => {
    expect(numbers(read('docs/reference/errors.md'), /^\| (\d+) \|/gm)).toEqual(
      Object.values(EXIT).sort((a, b) => a - b),
    );
  });

  it('lists every code of JSON-RPC', () => {
    expect(numbers(read('docs/reference/errors.md'), /^\| (-32\d+) \|/gm)).toEqual(
      numbers(read('src/server/dtm/http/json-rpc.ts'), /^const \w+ = (-32_\d+);/gm),
    );
  });
});

describe('docs/internals/protocol.md', () => {
  it('shows the payload of an alert with the keys that are sent', () => {
    const shown =
      /^\{"branch".*"event".*\}$/m.exec(read('docs/internals/protocol.md'))?.[0] ?? '{}';
    expect(Object.keys(JSON.parse(shown) as object)).toEqual(
      Object.keys(JSON.parse(alertBody(ALERT)) as object),
    );
  });
});
