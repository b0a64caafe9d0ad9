// How close the leader is to its capacity.

import { Notice, Stat } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import type { Cluster } from './dialogs.tsx';
import { useWords } from './words.ts';

/** The threshold of the alert AssentLeaderNearCapacity. */
const UTILIZATION_HIGH = 0.9;

export function LeaderLoad({ load }: { readonly load: NonNullable<Cluster['leaderLoad']> }) {
  const words = useWords();
  const format = useFormat();
  const { utilization, queueDelayMs, isShedding } = load;
  return (
    <>
      {isShedding && (
        <Notice tone="bad" title={words.overloaded}>
          {words.overloadedHint}
        </Notice>
      )}
      <div className="stats">
        <Stat
          label={words.utilization}
          value={format.percent(utilization)}
          hint={words.utilizationHint}
          tone={utilization > UTILIZATION_HIGH ? 'warn' : 'good'}
        />
        <Stat label={words.queueDelay} value={format.duration(queueDelayMs)} />
        <Stat
          label={words.shedding}
          value={isShedding ? words.shed : words.admitted}
          tone={isShedding ? 'bad' : 'good'}
        />
      </div>
    </>
  );
}
