// The leader's own check of work that happens outside of the state.

import { expect, it } from 'vitest';
import { denialOfCommand } from '../../../../src/engine/authorization/authorization.ts';
import type { Role } from '../../../../src/engine/commands/index.ts';
import { commandsByName } from '../../../../src/engine/machine/admin-commands.ts';

function objection(action: string, role: Role, outcome = 'begun'): string | undefined {
  const actor = { method: 'token', name: 'ada', roles: [role], address: '' } as const;
  const input = JSON.stringify({ action, subject: 'cluster', outcome });
  return denialOfCommand(
    { kind: 'directive', name: 'note', input, actor, reason: '' },
    commandsByName([]),
  );
}

it.each(['member.add', 'upgrade.finalize', 'backup.save'])(
  'only an admin may begin %s',
  (action) => {
    expect(objection(action, 'operator')).toContain('needs the permission');
    expect(objection(action, 'admin')).toBeUndefined();
    expect(objection(action, 'operator', 'denied')).toBeUndefined();
  },
);

it('an operator may choose the leader, and a viewer may not', () => {
  expect(objection('raft.transfer-leader', 'operator')).toBeUndefined();
  expect(objection('raft.transfer-leader', 'viewer')).toContain('cluster:operate');
});
