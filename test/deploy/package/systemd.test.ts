// The files of deploy/systemd, as systemd's own programs and a node read them. packages.test.ts runs the unit's command.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { loadConfig } from '../../../src/server/config/index.ts';
import { openFilesWarning } from '../../../src/server/listener/open-files.ts';
import { EXIT } from '../../../src/server/node/exit.ts';
import { tool } from '../tools.ts';
import { SAMPLE, UNIT, unitValue } from './systemd-unit.ts';

function outputOf(program: string, ...args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(tool(program), args, { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
  return stdout + stderr;
}

function sample(environment: Record<string, string>) {
  const file = { name: SAMPLE, text: readFileSync(SAMPLE, 'utf8') };
  return loadConfig({ file, environment, flags: new Map() }).config;
}

describe('the systemd unit', () => {
  it('has no line of which systemd complains', () => {
    expect(outputOf('systemd-analyze', 'verify', UNIT)).not.toContain('assent.service');
  });

  it('has an exposure of at most 2 out of 10', () => {
    const report = outputOf(
      'systemd-analyze',
      'security',
      '--offline=true',
      '--threshold=20',
      UNIT,
    );
    expect(report).toContain('Overall exposure level');
  });

  it('runs as the user that sysusers makes', () => {
    const root = mkdtempSync(join(tmpdir(), 'assent-sysusers-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const file = join(UNIT, '../sysusers.conf');
    const plan = outputOf('systemd-sysusers', '--dry-run', `--root=${root}`, file);
    expect(plan).toContain(`user '${unitValue('User')}'`);
    expect(plan).toContain(`group '${unitValue('Group')}'`);
  });

  it('is not restarted after the exit codes that need a person', () => {
    const others: readonly number[] = [EXIT.ok, EXIT.inUse, EXIT.temporary];
    const codes = Object.values(EXIT).filter((code) => !others.includes(code));
    expect(unitValue('RestartPreventExitStatus')).toBe(codes.join(' '));
  });

  it('is restarted if the signal of a reload has ended it', () => {
    const signal = /kill -(\w+)/.exec(unitValue('ExecReload'))![1]!;
    expect(unitValue('RestartForceExitStatus')).toBe(`SIG${signal}`);
  });

  it('gives the sample settings their folder, enough files, and the time to stop', () => {
    const config = sample({
      ASSENT_CLUSTER__SECRET: 's'.repeat(64),
      ASSENT_SECURITY__INSECURE_PEERS: 'true',
    });
    expect(config.node.dataDir).toBe(`/var/lib/${unitValue('StateDirectory')}/data`);
    expect(openFilesWarning(config, `Max open files ${unitValue('LimitNOFILE')}`)).toBeUndefined();
    const { drainDelayMs, handOverTimeoutMs, drainTimeoutMs } = config.shutdown;
    const stopMs = drainDelayMs + handOverTimeoutMs + 2 * drainTimeoutMs;
    expect(Number(unitValue('TimeoutStopSec')) * 1_000).toBeGreaterThan(stopMs);
  });

  it('does not open the port for peers until the operator has chosen how to protect it', () => {
    expect(() => sample({})).toThrow('security.insecurePeers');
  });
});
