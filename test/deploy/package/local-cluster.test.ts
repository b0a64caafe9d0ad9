// The scripts of cluster/ without /proc, in this checkout, which is built.

import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ROOT } from '../../support/pattern-pages.ts';
import { followQuickStartOnMacOs } from './quick-start.ts';

const SHORT = { SECONDS_OF_LOAD: '1' };

it("the README's quick start runs on macOS", async () => {
  await followQuickStartOnMacOs(ROOT, { ...SHORT, NODES: '1' });
});

it('the other scripts run on macOS, and give the token only to their own nodes', async () => {
  const { shell, url, data } = await followQuickStartOnMacOs(ROOT, SHORT);
  await expect(shell(`cluster/assent txn list --endpoints ${url}`)).rejects.toThrow(
    'needs a token',
  );
  await expect(shell(`ASSENT_ENDPOINTS=${url} cluster/assent txn list`)).rejects.toThrow(
    'needs a token',
  );
  await shell(`cluster/backup.sh '${data}.backup'`);
  expect(existsSync(`${data}.backup`)).toBe(true);
  expect(await shell('cluster/pause.sh 2; cluster/status.sh; cluster/resume.sh 2')).toMatch(
    /^2 +paused/m,
  );
  const replace = 'ASSENT_TOKEN=of-another-cluster cluster/replace.sh leader';
  expect(await shell(replace)).toContain('node 4 has replaced');
  await shell('cluster/restart.sh; cluster/logs.sh; cluster/wipe.sh');
  expect(existsSync(data)).toBe(false);
});
