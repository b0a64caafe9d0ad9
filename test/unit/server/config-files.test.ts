// Configuration files as people write and save them, for dtm and for earlier releases.

import { describe, expect, it } from 'vitest';
import { printConfig } from '../../../src/server/config/text.ts';
import { parseCommandLine } from '../../../src/server/node/command-line.ts';
import { decodeTextFile } from '../../../src/shared/text-file.ts';
import { load, problems } from '../../support/load-config.ts';

describe('a file that dtm starts with', () => {
  it.each([
    ['LogLevel: INFO', { logging: { level: 'info' } }],
    ['LogLevel: Fatal', { logging: { level: 'error' } }],
    ["LogLevel: ''", { logging: { level: 'info' } }],
    ['AlertWebHook:\nTimeZoneOffset:\nHttpPort:', { listen: { httpPort: 36_789 } }],
    ['MicroService:\n  Driver:\n  Target:\n  EndPoint:', { discovery: { driver: 'default' } }],
    ["TimeZoneOffset: '+08'", { api: { timeZoneOffset: '+8' } }],
    ['TimeZoneOffset: -5', { api: { timeZoneOffset: '-5' } }],
    ['UpdateBranchSync: 2', { transactions: { commitEachResult: true } }],
    ['RetryInterval: &s 20\nTimeoutToFail: *s', { transactions: { timeoutToFailMs: 20_000 } }],
    [
      'RetryInterval: 7200\nTimeoutToFail: 7200',
      { transactions: { retryIntervalMsMax: 7_200_000 } },
    ],
  ])('%j is read without a warning', (yaml, config) => {
    expect(load({ yaml })).toMatchObject({ config, warnings: [] });
  });

  it.each([
    ['RequestTimeout: 0', { transactions: { requestTimeoutMs: 3_600_000 } }, '(0 s) is limited'],
    ['RequestTimeout: -1', { transactions: { requestTimeoutMs: 3_600_000 } }, '3600 s'],
    ['TimeoutToFail: 999999999', { transactions: { timeoutToFailMs: 31_536_000_000 } }, 'limited'],
    ['AlertRetryLimit: 2147483647', { alerts: { retryLimit: 1_000 } }, 'alerts.retryLimit, 1000'],
    ['Store: { FinishedDataExpire: 0 }', { retention: { finishedMs: 86_400_000 } }, 'raised'],
    ['Store: { TransGlobalTable: a.b }', {}, 'TransGlobalTable has no effect'],
    ['Store: { SslMode: disable }', {}, 'ignoring the unknown key "SslMode" in Store'],
    ['ExamplesDB: { Driver: mysql }', {}, 'ignoring the unknown key "ExamplesDB"'],
    ['logLevel: warn', { logging: { level: 'info' } }, 'did you mean "LogLevel"'],
    ['MicroService: { Driver: dtm-driver-dapr }', {}, 'neither DAPR_HTTP_PORT'],
    ['MicroService: { Driver: dtm-driver-polaris }', {}, '"dtm-driver-polaris" has no effect'],
    ['MicroService: { Driver: dtm-driver-polaris, Target: "polaris://c/d" }', {}, 'will not find'],
  ])('%j is read with a warning', (yaml, config, warning) => {
    expect(load({ yaml })).toMatchObject({ config, warnings: [expect.stringContaining(warning)] });
  });

  it.each(['Security', 'securty', 'TLS', 'peertls', 'adminToken'])(
    '12.47: is rejected with the key %s, which may be meant to protect the node',
    (key) => {
      expect(problems({ yaml: `LogLevel: warn\n${key}: x` })[0]).toContain(`unknown key "${key}"`);
    },
  );

  it.each([
    'security.adminTokn: x',
    'Security.adminToken: x',
    'AdminToken: x',
    'admin_token: x',
    'ASSENT_SECURITY__ADMIN_TOKEN: x',
    'Store: { security: { adminToken: x } }',
    'Log: { adminToken: x }',
    'assent: { config: { tls: { certificatesFile: c } } }',
    'node: { id: 1 }\nExamplesDB: x',
  ])('is rejected with %j, which may be a misplaced setting of Assent', (yaml) => {
    expect(problems({ yaml })).toEqual([expect.stringContaining('unknown key')]);
  });

  it("does not print Polaris's token", () => {
    const yaml =
      'MicroService: { Driver: dtm-driver-polaris, EndPoint: "polaris://a?token=s3cret" }';
    const loaded = load({ yaml });
    expect(printConfig(loaded) + loaded.warnings.join()).not.toContain('s3cret');
  });
});

it("12.49: reads the variables of Go's runtime, and never shows a proxy's password", () => {
  const environment = {
    https_proxy: 'http://u:s3cret@proxy',
    SSL_CERT_FILE: 'ca.pem',
    HTTP_PROXY: 'socks5://u:s3cret@proxy',
    no_proxy: 'a',
    ASSENT_EGRESS__NO_PROXY: 'b',
  };
  const loaded = load({ environment });
  expect(loaded.config.egress).toMatchObject({
    httpProxy: '',
    httpsProxy: environment.https_proxy,
    noProxy: 'b',
    authoritiesFile: 'ca.pem',
  });
  expect(loaded.warnings).toEqual([expect.stringContaining('HTTP_PROXY has no effect')]);
  expect(printConfig(loaded) + loaded.warnings.join()).not.toContain('s3cret');
  expect(() => load({ environment: { ASSENT_EGRESS__HTTP_PROXY: 'socks5://proxy' } })).toThrow(
    'egress.httpProxy must be an HTTP proxy',
  );
});

it.each([
  [{ STORE_DRIVER: 'boltdb' }, true],
  [{}, false],
  [{ STORE_DRIVER: 'mysql' }, false],
  [{ STORE_DRIVER: 'boltdb', ASSENT_NODE__DATA_DIR: '/data' }, false],
  [{ STORE_DRIVER: 'boltdb', ASSENT_CLUSTER__JOIN: 'true' }, false],
  [{ STORE_DRIVER: 'boltdb', ASSENT_COMPAT__FORMAT_WHEN_EMPTY: 'false' }, false],
])(
  '12.48: formats an empty directory only in place of a dtm on bolt: %j',
  (environment, formats) => {
    expect(load({ environment }).config.compat.formatWhenEmpty).toBe(formats);
  },
);

it.each([
  [{}, '::'],
  [{ 'security.deniedAddresses': '10.0.0.0/8' }, '0.0.0.0'],
  [{ 'security.allowedAddresses': '127.0.0.1' }, '0.0.0.0'],
  [{ 'security.trustedProxies': '127.0.0.1' }, '0.0.0.0'],
  [{ 'security.deniedAddresses': '10.0.0.0/8, fd00::/8' }, '::'],
  [{ 'security.deniedAddresses': '10.0.0.0/8', 'listen.host': '::' }, '::'],
])('with %j, the APIs listen on %s', (flags, host) => {
  expect(load({ flags }).config.listen.host).toBe(host);
});

describe('however it was saved', () => {
  const text = '# 订单\nnode:\n  dataDir: 数据\n';
  const utf16 = (start: string) => Buffer.from(start + text.replaceAll('\n', '\r\n'), 'utf16le');

  it.each([
    ['UTF-8 with a BOM', Buffer.from(`\ufeff${text}`)],
    ['CR', Buffer.from(text.replaceAll('\n', '\r'))],
    ['UTF-16LE', utf16('\ufeff')],
    ['UTF-16BE', utf16('\ufeff').swap16()],
  ])('%s', (_, bytes) => {
    expect(load({ yaml: decodeTextFile(bytes) }).config.node.dataDir).toBe('数据');
  });

  it.each([utf16(''), utf16('').swap16()])('UTF-16 without a BOM is named (%#)', (bytes) => {
    expect(() => load({ yaml: decodeTextFile(bytes) })).toThrow('save the file as UTF-8');
  });

  it.each([
    ['Store:\n\tDriver: mysql\n  Host: a\n  Port: 1\n', '2:1: the line has a tab'],
    ['Store:\n  Driver:\u00a0mysql\n  Host: a\n', '2:10: the line has a no-break space'],
    ['node:\n  id\uff1a 2\n', '2:5: the line has a full-width colon'],
    ['node:\n  id\u200b: 2\n', '2:5: the line has a zero-width character'],
    ['LogLevel: \u2018warn\u2019', '1:11: the line has a typographic quotation mark'],
  ])('%j names the character', (yaml, hint) => {
    expect(problems({ yaml }).at(-1)).toContain(`node.yaml:${hint}`);
  });

  it('warns of such a character in a valid file, unless it is in a comment', () => {
    expect(load({ yaml: 'node: # 节点\uff1a\u00a0\n  dataDir: d\u00a0' }).warnings).toEqual([
      expect.stringContaining('node.yaml:2:13: the line has a no-break space'),
    ]);
  });
});

describe("Go's spelling of flags", () => {
  it.each(['-c=a=b', '--c=a=b', '--c a=b', '-c a=b --', '-d=false -c a=b', '-r=0 -c a=b'])(
    '%s',
    (text) => {
      expect(parseCommandLine(text.split(' '))).toEqual({
        kind: 'run',
        file: 'a=b',
        flags: new Map(),
      });
    },
  );

  it('switches', () => {
    expect(parseCommandLine(['-d=true', '-c='])).toEqual({
      kind: 'run',
      file: undefined,
      flags: new Map([['logging.level', 'debug']]),
    });
    expect(parseCommandLine(['-help']).kind).toBe('help');
    expect(() => parseCommandLine(['-d=maybe'])).toThrow('-d takes no value');
  });

  it('12.47: -r only warns', () => {
    const line = parseCommandLine(['-r']);
    const flags = Object.fromEntries('flags' in line ? line.flags : []);
    expect([line.kind, load({ flags }).warnings]).toEqual([
      'run',
      [expect.stringContaining('-r has no effect')],
    ]);
  });
});

it('a removed setting stops the node, so that no TLS is lost unnoticed', () => {
  expect(problems({ yaml: 'api: { grpcTlsCertificatesFile: c }' })[0]).toContain('unknown key');
  const environment = { ASSENT_API__GRPC_TLS_CERTIFICATES_FILE: 'c' };
  expect(problems({ environment })[0]).toContain('ASSENT_API__GRPC_TLS_CERTIFICATES_FILE');
});
