import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';

const CLUSTER = fileURLToPath(new URL('../../../cluster', import.meta.url));

describe('the cluster scripts', { timeout: 60_000 }, () => {
  it.each(['require_node 2', 'require_cluster'])(
    'end at %s if two folders have the same id',
    (command) => {
      const data = mkdtempSync(join(tmpdir(), 'assent-folders-'));
      onTestFinished(() => rmSync(data, { recursive: true }));
      for (const folder of ['node-2', 'node-4']) {
        mkdirSync(join(data, folder));
        writeFileSync(join(data, folder, 'node.yaml'), '');
        writeFileSync(join(data, folder, 'node.id'), '2\n');
      }
      const script = `ASSENT_CLUSTER_DATA="$1"; source ./lib.sh; ${command}`;
      const { status, stderr } = spawnSync('bash', ['-c', script, 'test', data], {
        cwd: CLUSTER,
        encoding: 'utf8',
      });
      expect(stderr).toMatch(/both .*node-2 and .*node-4 hold a node 2/);
      expect(status).toBe(1);
    },
  );

  it('take a backup from a ready follower or else the leader', async () => {
    const { backupSourceOf } = (await import(join(CLUSTER, 'nodes.mjs'))) as {
      backupSourceOf: (seen: readonly object[], ready: readonly boolean[]) => unknown;
    };
    const leader = { role: 'leader' };
    const follower = { role: 'follower' };
    expect(backupSourceOf([leader, follower], [true, true])).toBe(follower);
    expect(backupSourceOf([leader, follower], [true, false])).toBe(leader);
    expect(backupSourceOf([follower], [true])).toBeUndefined();
  });
});
