// The Transactions page: search, filter and bulk repair.

import { ArrowUp } from 'lucide-react';
import { type ReactNode, useMemo, useState } from 'react';
import { href, useParams, useRead } from '../../data/index.ts';
import {
  Button,
  ButtonLink,
  Card,
  Notice,
  Page,
  QueryState,
  UntrustedText,
} from '../../ui/index.ts';
import { ACTIONS, ICONS, type JobRequest, StartJob, VARIANTS } from '../jobs/start-job.tsx';
import { useWords as useJobWords } from '../jobs/words.ts';
import { Chips } from './chips.tsx';
import {
  fieldsOf,
  inputOf,
  isByGid,
  isNarrowing,
  jobFilterOf,
  readFilter,
  restartFilterOf,
} from './filter.ts';
import { Filters } from './filters.tsx';
import { List } from './list.tsx';
import { type ListWindow, newCount } from './list-window.ts';
import { useDebounced, useFirstPage } from './reading.ts';
import { RepairSelection, SELECTED_MAX, type Selection } from './selection.tsx';
import { useWords } from './words.ts';

export default function Transactions() {
  const words = useWords();
  const jobWords = useJobWords();
  const [params, setParams] = useParams();
  const [order, setOrder] = useState<JobRequest>();
  const { filter, unreadable } = readFilter(params);
  const isReadable = unreadable.length === 0;
  const chosen = isReadable ? jobFilterOf(filter) : undefined;
  const failed = isReadable ? restartFilterOf(filter) : undefined;
  const actions = failed === undefined ? ACTIONS : ([...ACTIONS, 'restart'] as const);
  const start = (action: JobRequest['action']): void => {
    const matches = action === 'restart' ? failed : chosen;
    setOrder(matches && { action, filter: matches });
  };
  const whyNot = (action: JobRequest['action']): string | undefined => {
    if (action === 'restart') return undefined;
    if (chosen === undefined) return isReadable ? words.onlyFinished : words.unreadable;
    return action === 'retry' || isNarrowing(chosen) ? undefined : words.needsFilter;
  };
  return (
    <Page
      title={words.title}
      actions={actions.map((action) => (
        <Button
          key={action}
          icon={ICONS[action]}
          permission="txn:operate"
          variant={VARIANTS[action]}
          disabledReason={whyNot(action)}
          onPress={() => start(action)}
        >
          {jobWords.all[action]}
        </Button>
      ))}
    >
      {isReadable ? (
        <>
          <Filters filter={filter} />
          {fieldsOf(filter).length > 0 && (
            <Chips filter={filter} onRemove={(field) => setParams({ [field]: undefined })} />
          )}
          <Results query={params.toString()} />
        </>
      ) : (
        <Notice
          tone="bad"
          title={words.unreadable}
          action={<ButtonLink href={href('/transactions', filter)}>{words.without}</ButtonLink>}
        >
          <UntrustedText mono text={unreadable.join(' ')} />
        </Notice>
      )}
      {order !== undefined && <StartJob {...order} onClose={() => setOrder(undefined)} />}
    </Page>
  );
}

/** The selection is cleared when the list changes, so that no hidden row stays selected. */
function useSelection(query: string): Selection {
  const [held, setHeld] = useState({ query, gids: new Set<string>() });
  if (held.query !== query) setHeld({ query, gids: new Set() });
  return useMemo(
    () => ({
      gids: held.gids,
      set: (changed, isSelected) =>
        setHeld((before) => {
          const others = [...before.gids].filter((gid) => !changed.includes(gid));
          const gids = isSelected ? [...changed, ...others].slice(0, SELECTED_MAX) : others;
          return { ...before, gids: new Set(gids) };
        }),
    }),
    [held],
  );
}

function SelectionBar({ selection }: { selection: Selection }) {
  const words = useWords();
  const [order, setOrder] = useState<{
    action: (typeof ACTIONS)[number];
    gids: readonly string[];
  }>();
  const gids = [...selection.gids].sort();
  return (
    <>
      {gids.length > 0 && (
        <div className="row txn-selection">
          <strong role="status">{words.selected(gids.length)}</strong>
          {ACTIONS.map((action) => (
            <Button
              key={action}
              small
              icon={ICONS[action]}
              variant={VARIANTS[action]}
              permission="txn:operate"
              onPress={() => setOrder({ action, gids })}
            >
              {words.onSelected[action]}
            </Button>
          ))}
          <Button small variant="quiet" onPress={() => selection.set(gids, false)}>
            {words.clearSelection}
          </Button>
        </div>
      )}
      {order !== undefined && (
        <RepairSelection
          {...order}
          onRepaired={(repaired) => selection.set(repaired, false)}
          onClose={() => setOrder(undefined)}
        />
      )}
    </>
  );
}

function Results({ query }: { query: string }) {
  const settled = useDebounced(query);
  const [round, setRound] = useState(0);
  const first = useFirstPage(readFilter(new URLSearchParams(settled)).filter, round);
  const selection = useSelection(JSON.stringify([first.data?.filter, first.data?.beganMs]));
  return (
    <Card flush>
      <QueryState query={first}>
        {(firstPage) => (
          <div className="txn-results" aria-busy={settled !== query || first.isPlaceholderData}>
            <TopBar firstPage={firstPage} onShow={() => setRound(round + 1)}>
              <SelectionBar selection={selection} />
            </TopBar>
            <List
              key={JSON.stringify([firstPage.beganMs, firstPage.filter])}
              firstPage={firstPage}
              selection={selection}
            />
          </div>
        )}
      </QueryState>
    </Card>
  );
}

/** New rows wait here, so that nothing moves under the pointer. */
function TopBar(props: { firstPage: ListWindow; onShow: () => void; children: ReactNode }) {
  const { firstPage, onShow, children } = props;
  const words = useWords();
  const { data: head, isError } = useRead('GET /v1/transactions', inputOf(firstPage.filter));
  const count =
    head === undefined || head.nowMs < firstPage.beganMs
      ? 0
      : newCount(firstPage, head.transactions);
  const mayBeMore = count === head?.transactions.length && head.next !== null;
  return (
    <div className="txn-bar small">
      <span className="muted">
        {isByGid(firstPage.filter) ? words.byGid : words.newestFirst}{' '}
        {isError && <strong>{words.notCurrent}</strong>}
      </span>
      {children}
      {count > 0 && (
        <Button small variant="primary" icon={ArrowUp} onPress={onShow}>
          {words.showNew(`${count}${mayBeMore ? '+' : ''}`)}
        </Button>
      )}
    </div>
  );
}
