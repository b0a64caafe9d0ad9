// What the revocation of a token does to the schedules that it owns.

import type { Token } from '../../engine/authorization/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { countText } from '../../server/admin/problems/source.ts';
import { forEachSchedule } from './scan.ts';

const NAMED_MAX = 20;

export async function revocationWarnings(
  replica: LocalReplica,
  { name, createdAtMs }: Token,
): Promise<readonly string[]> {
  const ids: string[] = [];
  await forEachSchedule(replica, ({ id, owner }) => {
    if (owner.actor.name === name && owner.tokenCreatedMs === createdAtMs) ids.push(id);
  });
  if (ids.length === 0) return [];
  const more = ids.length > NAMED_MAX ? ` and ${ids.length - NAMED_MAX} more` : '';
  return [
    `This stops ${countText(ids.length, 'schedule')} that the token owns: ${ids.slice(0, NAMED_MAX).join(', ')}${more}. A stopped schedule starts no run until it is declared again with a valid token.`,
  ];
}
