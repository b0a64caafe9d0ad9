// Alerts, each with a link to its transactions.

import { BellOff, Check, Send, X } from 'lucide-react';
import { href, type ResponseOf } from '../../data/index.ts';
import {
  Badge,
  Empty,
  ErrorKind,
  GidLink,
  Link,
  ServerText,
  Status,
  Table,
  TargetLink,
  Time,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';

type Alert = ResponseOf<'GET /v1/alerts'>['alerts'][number];

const DELIVERIES = {
  pending: { tone: 'info', icon: Send },
  delivered: { tone: 'good', icon: Check },
  failed: { tone: 'bad', icon: X },
  noWebHook: { tone: 'neutral', icon: BellOff },
} as const;

const idOf = ({ id }: Alert) => id;

export function AlertTable({ alerts }: { readonly alerts: readonly Alert[] }) {
  const words = useWords();
  const format = useFormat();
  return (
    <Table
      label={words.title}
      rows={alerts}
      rowKey={idOf}
      empty={
        <Empty title={words.none} icon={BellOff}>
          {words.noneHint}
        </Empty>
      }
      columns={[
        { header: words.state, cell: ({ state }) => <Status value={state} /> },
        {
          header: words.cause,
          cell: ({ target, errorKind, summary, updatedMs }) =>
            target === '' ? (
              // The text is stored with the alert, so the ages in it count from that time.
              <>
                <div className="muted small">
                  {words.asOf} <Time ms={updatedMs} absolute /> · <Time ms={updatedMs} />
                </div>
                <ServerText text={summary} />
              </>
            ) : (
              <>
                <TargetLink target={target} />
                <div>
                  <ErrorKind kind={errorKind} />
                </div>
              </>
            ),
        },
        { header: words.stuck, align: 'end', cell: (alert) => <Count {...alert} /> },
        {
          header: words.samples,
          cell: ({ gids }) =>
            gids.slice(0, 2).map((gid) => (
              <div key={gid}>
                <GidLink gid={gid} />
              </div>
            )),
        },
        {
          header: words.opened,
          cell: ({ openedMs, endedMs }) => (
            <>
              <Time ms={openedMs} />
              {endedMs !== null && (
                <div className="muted small">
                  {words.lasted(format.duration(endedMs - openedMs))}
                </div>
              )}
            </>
          ),
        },
        {
          header: words.delivery,
          cell: ({ delivery }) => (
            <Badge {...DELIVERIES[delivery]}>{words.deliveries[delivery]}</Badge>
          ),
        },
      ]}
    />
  );
}

function Count({ state, area, target, errorKind, count, countMax }: Alert) {
  const words = useWords();
  const format = useFormat();
  const filter = target === '' ? { stuck: true } : { target, errorKind, stuck: true };
  return (
    <>
      {state === 'open' && (
        <Link href={area === undefined ? href('/transactions', filter) : '/stuck'}>
          {format.number(count)}
        </Link>
      )}
      {(state === 'ended' || countMax > count) && (
        <div className="muted small nowrap">{words.peak(format.number(countMax))}</div>
      )}
    </>
  );
}
