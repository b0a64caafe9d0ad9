// The credentials file as people write it, and secrets as they are rotated.

import { chmodSync, rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { storeWith } from './fixture.ts';

const TARGET = 'https://pay.example:443';
const entryOf = (file: string, over: object = {}) => ({
  target: 'https://PAY.example/',
  tokens: ['shop'],
  headers: { key: { file } },
  ...over,
});

function rotating(targets = [entryOf('a')]) {
  const made = storeWith(targets, { a: 'first-secret', b: 'other-secret' });
  const keys = () => made.store.of(TARGET)?.map(({ headers }) => headers['key']);
  const settle = (): void => {
    made.store.reload('whenSettled');
    made.store.reload('whenSettled');
  };
  return { ...made, keys, settle };
}

it.each([
  ['a newline', 'second-secret\n'],
  ['CRLF and a BOM', '\ufeffsecond-secret \r\n'],
  ['UTF-16', Buffer.from('\ufeffsecond-secret\r\n', 'utf16le')],
])('reads a secret with %s', (_what, a) => {
  const { write, settle, keys } = rotating();
  write({ a });
  settle();
  expect(keys()).toEqual(['second-secret']);
});

it('never uses a secret that is still being written', () => {
  const { write, store, keys } = rotating();
  for (const a of ['', 'second-sec', 'second-secret']) {
    write({ a });
    store.reload('whenSettled');
    expect([keys(), store.problem]).toEqual([['first-secret'], undefined]);
  }
  store.reload('whenSettled');
  expect(keys()).toEqual(['second-secret']);
});

it('keeps a secret whose file is unusable, says so once, and lets the others rotate', () => {
  const { write, path, store, keys, settle, logger } = rotating([entryOf('a'), entryOf('b')]);
  write({ a: '\n', b: 'other-rotated' });
  settle();
  settle();
  expect(keys()).toEqual(['first-secret', 'other-rotated']);
  expect(store.problem).toBe(`the header key for ${TARGET} (${path('a')}) is empty`);
  expect(logger.records.filter(({ level }) => level === 'error')).toHaveLength(1);
  write({ a: 'second-secret' });
  chmodSync(path('a'), 0o644);
  settle();
  expect(store.problem).toContain('chmod o-r');
  rmSync(path('a'));
  settle();
  expect([keys()?.[0], store.problem]).toEqual(['first-secret', expect.stringContaining('ENOENT')]);
  write({ a: 'second-secret' });
  settle();
  expect([keys()?.[0], store.problem]).toEqual(['second-secret', undefined]);
});

it('adopts an edited file whole or not at all', () => {
  const { write, store, keys, settle } = rotating();
  const edit = (...targets: object[]): void => {
    write({ 'credentials.yaml': JSON.stringify({ targets }) });
    settle();
  };
  const [before] = store.of(TARGET) ?? [];
  edit(entryOf('b'), entryOf('missing'));
  expect([keys(), store.problem]).toEqual([['first-secret'], expect.stringContaining('missing')]);
  edit(entryOf('b'), entryOf('a'));
  expect(keys()).toEqual(['other-secret', 'first-secret']);
  expect(store.of(TARGET)?.[1]).toBe(before);
  write({ 'credentials.yaml': '' });
  settle();
  expect(keys()).toHaveLength(2);
  edit();
  expect(keys()).toBeUndefined();
});

it.each([
  [{ target: 'https://pay.example/v1' }, 'targets[0].target must be like https://host'],
  [{ target: 'https://a:canary@pay.example' }, 'targets[0].target must be like'],
  [{ target: 'pay.example' }, 'targets[0].target must be like'],
  [{ pathPrefix: '/v1/*' }, 'must be a plain path'],
  [{ pathPrefix: '/v1/..' }, 'must be a plain path'],
  [{ tokens: undefined }, 'targets[0].tokens must list the names of'],
  [{ token: ['a'] }, 'unknown field "token"'],
  [{ headers: { key: 'canary' } }, 'headers.key must be {file: PATH} or {env: NAME}'],
  [{ headers: { Host: { value: 'a' } } }, 'headers.Host is reserved'],
  [{ headers: { key: { env: 'UNSET' } } }, '(variable UNSET) is not set'],
  [{ headers: { key: { env: 'sk_canary' } } }, '(the variable that env names) is not set'],
  [{ headers: { key: { file: 'lines' } } }, 'must be one line of printable ASCII'],
  [{ headers: { key: { file: 'short' } } }, 'must have 8 to 8192 characters'],
  [{ headers: {} }, 'needs headers, oauth2 or a clientCertificate'],
  [
    { oauth2: { tokenUrl: 'https://a.example', clientId: 'a', clientSecret: 'canary' } },
    'clientSecret must be {file',
  ],
  [
    { target: 'http://a', clientCertificate: { certificatesFile: 'a', privateKeyFile: 'a' } },
    'needs an https:// or gRPC target',
  ],
  ['targets:\n  - key: "canary\n', 'is not valid YAML at line'],
  ['targets:\n  - tokens: [*]\n', 'YAML'],
  ['', 'must have a list named targets'],
])('refuses the start with %j, and quotes no value', (given, message) => {
  const contents = { a: 'first-secret', lines: 'canary\ncanary', short: 'canary' };
  const start = () =>
    storeWith(typeof given === 'string' ? given : [entryOf('a', given)], contents);
  expect(start).toThrow(message);
  expect(start).not.toThrow('canary');
});

it.each([
  [
    'a no-break space',
    'targets:\n  - target:\u00a0https://pay\n    tokens: [shop]\n',
    'line 2 has a no-break space',
  ],
  [
    'a number',
    'targets: [{ target: "https://pay", tokens: [shop], headers: { V: { value: 2 } } }]',
    'V.value must be text, in quotes',
  ],
])('names %s as the cause', (_what, text, problem) => {
  expect(() => storeWith(text)).toThrow(problem);
});
