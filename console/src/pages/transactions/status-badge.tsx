// The status of a transaction. A failure is shown by what remains of it, which is what matters for money.

import { CircleSlash, Repeat, TriangleAlert, Undo2 } from 'lucide-react';
import { Badge, Status } from '../../ui/index.ts';
import type { Summary } from './list-window.ts';
import { useWords } from './words.ts';

type Facts = Pick<Summary, 'shownStatus' | 'outcome' | 'failure' | 'restartedAs'>;

export function StatusBadge({ of: { shownStatus, outcome, failure, restartedAs } }: { of: Facts }) {
  const words = useWords();
  if (outcome === undefined) return <Status value={shownStatus} />;
  // Its outcome is that of its successor.
  if (restartedAs !== undefined)
    return (
      <Badge tone="neutral" icon={Repeat}>
        {words.restarted}
      </Badge>
    );
  if (failure?.kind === 'stopped') return <Status value="forced" />;
  if (outcome === 'unknown')
    return (
      <Badge tone="bad" icon={TriangleAlert}>
        {words.notUndone}
      </Badge>
    );
  const isCancelled = shownStatus === 'cancelled';
  return (
    <Badge tone="neutral" icon={isCancelled ? CircleSlash : Undo2}>
      {isCancelled ? words.failureKinds.cancelled : words.rolledBack}
    </Badge>
  );
}
