import { describe, expect, it } from 'vitest';
import { ConfigError } from '../../../../src/server/config/index.ts';
import { parseCommandLine } from '../../../../src/server/node/command-line.ts';

describe('command line', () => {
  it('takes a loss of data as agreed only if exactly this is said', () => {
    const parse = (text: string) => parseCommandLine(text.split(' '));
    expect(parse('data reset d')).toMatchObject({ command: { path: 'd', acceptsDataLoss: false } });
    expect(parse('data reset --accept-data-loss d')).toMatchObject({
      command: { acceptsDataLoss: true },
    });
    expect(parse('data reset d --accept-data-loss=no')).toMatchObject({
      command: { acceptsDataLoss: false },
    });
    expect(() => parse('data reset --accept-data-loss')).toThrow('must be followed by a path');
    expect(() => parse('data erase d')).toThrow(
      'info, verify, restore, recover, reset, migrate; got "erase"',
    );
  });

  it.each([
    ['--dev=false', '--dev takes no value'],
    ['--dev --format', 'omit --format'],
    ['data reset d --dev', 'takes only settings'],
  ])('refuses %s', (text, complaint) => {
    expect(() => parseCommandLine(text.split(' '))).toThrow(complaint);
  });

  it('runs with a file and settings, in both spellings', () => {
    expect(
      parseCommandLine(['-c', 'a.yaml', '--node.id', '2', '--listen.httpPort=1', '-d']),
    ).toEqual({
      kind: 'run',
      file: 'a.yaml',
      flags: new Map([
        ['node.id', '2'],
        ['listen.httpPort', '1'],
        ['logging.level', 'debug'],
      ]),
    });
  });

  it('formats with an identity', () => {
    const words = ['--config', 'a', '--format', '--cluster-id', 'c1', '--voters', '2=bb,1=aa'];
    expect(parseCommandLine(words)).toEqual({
      kind: 'format',
      file: 'a',
      flags: new Map(),
      identity: {
        clusterId: 'c1',
        voters: [
          { nodeId: 1, birthId: 'aa' },
          { nodeId: 2, birthId: 'bb' },
        ],
      },
    });
  });

  it('prints', () => {
    expect(parseCommandLine(['-h', '--config', 'x']).kind).toBe('help');
    expect(parseCommandLine(['-v']).kind).toBe('version');
    expect(parseCommandLine(['--print-config']).kind).toBe('printConfig');
  });

  it.each([
    [['run']],
    [['-x']],
    [['--config']],
    [['--format']],
    [['--format', '--cluster-id', 'c']],
    [['--format', '--cluster-id', 'c c', '--voters', '1=a']],
    [['--format', '--cluster-id', 'c', '--voters', '1=a,1=b']],
    [['--format', '--cluster-id', 'c', '--voters', '1=a,2=a']],
    [['--format', '--cluster-id', 'c', '--voters', '0=a']],
    [['--voters', '1=a']],
    [['--format', '--cluster-id', '…', '--voters', '1=a']],
    [['--format', '--cluster-id', 'c', '--voters', '1=…,2=…,3=…']],
  ])('refuses %j', (words) => {
    expect(() => parseCommandLine(words)).toThrow(ConfigError);
  });
});
