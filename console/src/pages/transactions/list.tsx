// The virtualized infinite list: only visible rows are in the DOM.

import { useVirtualizer } from '@tanstack/react-virtual';
import { SearchX } from 'lucide-react';
import { type RefObject, useEffect, useLayoutEffect, useMemo, useRef } from 'react';
import { Button, Empty, ErrorNotice, useShortcut } from '../../ui/index.ts';
import { fieldsOf, isUnfinished } from './filter.ts';
import { Head, Line } from './line.tsx';
import { type ListWindow, rowsOf, type Summary } from './list-window.ts';
import { useFresh, useListWindow, useTotal } from './reading.ts';
import type { Selection } from './selection.tsx';
import { useWords } from './words.ts';

/** The height of the header and of each row, as in transactions.css. */
const ROW_PX = 40;
const ROWS_AHEAD = 70;
/** An empty search prompts before it continues, or a forgotten tab would make a node scan everything. */
const EMPTY_MAX = 25;

type Scroller = RefObject<HTMLElement | null>;

/** When rows come or go at the top, those in view stay where they are. Returns by how many rows it is about to scroll for that. */
function useAnchor(scroller: Scroller, rows: readonly Summary[]): number {
  const shown = useRef(rows);
  const added = rows.findIndex(({ gid }) => gid === shown.current[0]?.gid);
  const dropped = shown.current.findIndex(({ gid }) => gid === rows[0]?.gid);
  const shift = Math.max(0, added) - Math.max(0, dropped);
  // Later the list may be shorter, and the browser has then moved it.
  const topPx = shift === 0 ? undefined : scroller.current?.scrollTop;
  useLayoutEffect(() => {
    shown.current = rows;
    if (topPx === undefined) return;
    scroller.current?.scrollTo(0, topPx + shift * ROW_PX);
    // The browser would fire the scroll event only in the next frame.
    scroller.current?.dispatchEvent(new Event('scroll'));
  });
  return shift;
}

/** The keys move the focus from link to link, so Enter needs no handler. */
function useRowKeys(scroller: Scroller, rows: readonly Summary[]): void {
  const words = useWords();
  const focused = useRef<string>(undefined);
  const move = (by: number) => {
    const box = scroller.current;
    if (box === null) return;
    const gid =
      box.querySelector<HTMLElement>('tr:focus-within')?.dataset['gid'] ?? focused.current;
    const from = rows.findIndex((row) => row.gid === gid);
    const top = Math.ceil(box.scrollTop / ROW_PX);
    const isInView = from >= Math.max(0, top - 1) && from <= top + box.clientHeight / ROW_PX;
    const row = rows[isInView ? from + by : top];
    if (row === undefined) return;
    focused.current = row.gid;
    const line = [...box.querySelectorAll('tr')].find((one) => one.dataset['gid'] === row.gid);
    line?.querySelector('a')?.focus({ preventScroll: true });
    line?.scrollIntoView({ block: 'nearest' });
    box.dispatchEvent(new Event('scroll'));
  };
  useShortcut('j', () => move(1), words.nextRow);
  useShortcut('k', () => move(-1), words.previousRow);
}

export function List({ firstPage, selection }: { firstPage: ListWindow; selection: Selection }) {
  const words = useWords();
  const scroller = useRef<HTMLDivElement>(null);
  const { listWindow, extend, isReading, error } = useListWindow(firstPage);
  const { filter, next, earlier, emptyCount } = listWindow;
  const rows = useMemo(() => rowsOf(listWindow), [listWindow]);
  const above = useMemo(() => earlier.reduce((sum, { count }) => sum + count, 0), [earlier]);
  const items = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_PX,
    overscan: 8,
    useFlushSync: false,
  }).getVirtualItems();
  const from = Math.max(0, (items[0]?.index ?? 0) + useAnchor(scroller, rows));
  const inView = rows.slice(from, from + items.length);
  const { fresh, error: freshError } = useFresh(inView, filter);
  useRowKeys(scroller, rows);
  const needsPrompt = emptyCount > 0 && emptyCount % EMPTY_MAX === 0;
  const needsLater =
    next !== null && !needsPrompt && from + items.length + ROWS_AHEAD > rows.length;
  const needsEarlier = earlier.length > 0 && from < ROWS_AHEAD;
  useEffect(() => {
    if (!isReading && (needsEarlier || needsLater)) extend(needsEarlier ? 'earlier' : 'later');
  });

  if (rows.length === 0 && next === null)
    return <Nothing isFiltered={fieldsOf(filter).length > 0} />;
  const open = rows
    .filter(
      (row) => fresh.get(row.gid) !== null && isUnfinished((fresh.get(row.gid) ?? row).status),
    )
    .map(({ gid }) => gid);
  const problem = error ?? freshError;
  return (
    <>
      {problem !== null && <ErrorNotice error={problem} />}
      <div className="txn-scroller" ref={scroller}>
        <div style={{ height: (rows.length + 1) * ROW_PX, paddingTop: from * ROW_PX }}>
          <table
            aria-label={words.title}
            aria-rowcount={next === null ? above + rows.length + 1 : -1}
          >
            <Head open={open} selection={selection} />
            <tbody>
              {inView.map((row, at) => (
                <Line
                  key={row.gid}
                  row={fresh.get(row.gid) ?? row}
                  isDeleted={fresh.get(row.gid) === null}
                  filter={filter}
                  selection={selection}
                  position={above + from + at}
                />
              ))}
            </tbody>
          </table>
        </div>
      </div>
      <Footer
        firstPage={firstPage}
        count={above + rows.length}
        isComplete={next === null}
        isReading={isReading}
        onContinue={needsPrompt ? () => extend('later') : undefined}
      />
    </>
  );
}

function Nothing({ isFiltered }: { isFiltered: boolean }) {
  const words = useWords();
  return (
    <Empty icon={SearchX} title={isFiltered ? words.noMatch : words.none}>
      {isFiltered ? words.noMatchHint : words.noneHint}
    </Empty>
  );
}

function Footer(props: {
  firstPage: ListWindow;
  count: number;
  isComplete: boolean;
  isReading: boolean;
  onContinue: (() => void) | undefined;
}) {
  const { count, isComplete, isReading, onContinue } = props;
  const total = useTotal(props.firstPage);
  const most = Math.max(count, total?.count ?? 0);
  const words = useWords();
  return (
    <div className="txn-bar small muted">
      <span>
        {isComplete || total?.complete
          ? words.inAll(isComplete ? count : most)
          : words.atLeast(most)}{' '}
        {isReading && words.searching}
      </span>
      {onContinue !== undefined && !isComplete ? (
        <Button small onPress={onContinue}>
          {words.searchOn}
        </Button>
      ) : (
        <span className="hide-sm">
          <kbd>j</kbd> <kbd>k</kbd> {words.move} · <kbd>Enter</kbd> {words.open}
        </span>
      )}
    </div>
  );
}
