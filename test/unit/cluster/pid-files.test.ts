import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';

const CLUSTER = fileURLToPath(new URL('../../../cluster', import.meta.url));

it('a script goes on if a pid file is deleted just before it is read', () => {
  const data = mkdtempSync(join(tmpdir(), 'assent-pids-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  const file = join(data, 'supervisor.pid');
  writeFileSync(file, `${process.pid}\n`);
  // The trap runs before each command, and deletes the file before the one that opens it.
  const script = `set -euo pipefail -T; source ./lib.sh; file="$1"
    trap '[[ "$BASH_COMMAND" != pid=* ]] || rm -f "$file"' DEBUG
    live_pid "$file" node || echo ended`;
  const outcome = spawnSync('bash', ['-c', script, 'test', file], {
    cwd: CLUSTER,
    encoding: 'utf8',
  });
  expect(outcome).toMatchObject({ status: 0, stdout: 'ended\n', stderr: '' });
  expect(existsSync(file)).toBe(false);
});

it('a signal ends a process, and is no error if that has already exited', () => {
  const script = `set -euo pipefail; source ./lib.sh
    sleep 30 & pid=$!
    send_signal KILL $pid
    wait $pid 2>/dev/null || echo "exit $?"
    send_signal TERM $pid`;
  const outcome = spawnSync('bash', ['-c', script], { cwd: CLUSTER, encoding: 'utf8' });
  expect(outcome).toMatchObject({ status: 0, stdout: 'exit 137\n' });
});
