import { expect, it } from 'vitest';
import { DESTINATION_COMMANDS } from '../../../src/cli/commands/destinations.ts';
import type { Terminal } from '../../../src/cli/terminal.ts';
import { View } from '../../../src/cli/view.ts';

it.each([
  [false, 'Backups go to /backups'],
  [true, 'Incremental backups go to /backups'],
])('backup status tells whether backups are incremental: %s', (incremental, expected) => {
  const command = DESTINATION_COMMANDS.find(({ name }) => name === 'backup status');
  const files = { destination: '/backups', last: null, problem: null, dueMs: null };
  const backup = { ...files, schedule: '6h', keep: 2, incremental };
  const terminal = { environment: {}, nowMs: () => 0 } as Terminal;
  const view = new View(terminal, process.stdout, true);
  const lines = command?.show({ nowMs: 0, hold: null, archive: null, backup }, view, {});
  expect(lines).toContain(`${expected} on the schedule "6h", and 2 are kept.`);
});
