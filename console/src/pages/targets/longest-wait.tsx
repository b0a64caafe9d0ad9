// How long the oldest held call has waited, and for which limit.

import { Duration } from '../../ui/index.ts';
import type { Target } from './actions.tsx';
import { useWords } from './words.ts';

export function LongestWait({ waits }: { readonly waits: NonNullable<Target['live']>['waits'] }) {
  const words = useWords();
  const [longest] = waits ?? [];
  if (longest === undefined) return <span className="muted">–</span>;
  return (
    <>
      <Duration ms={longest.longestMs} />{' '}
      <span className="muted small">{words.waitLimits[longest.limit]}</span>
    </>
  );
}
