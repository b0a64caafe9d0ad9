// The quarantine after a restore: what a release would do to each transaction, and how to reconcile
// them.

import { useQuery } from '@tanstack/react-query';
import { Pause, Play, Undo2 } from 'lucide-react';
import { useState } from 'react';
import { call, type ResponseOf, useDenial, useRead } from '../../data/index.ts';
import {
  ActionDialog,
  Badge,
  Button,
  Card,
  commandLine,
  Empty,
  Facts,
  GidLink,
  Notice,
  QueryState,
  ServerText,
  Status,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { RepairDialog } from '../transaction/actions.tsx';
import { useWords } from './words.ts';

type Unfinished = ResponseOf<'GET /v1/quarantine'>['unfinished'][number];

interface Settling {
  readonly verb: 'submit' | 'abort' | 'release';
  readonly gid: string;
}

const RELEASE_BADGES = {
  goOn: { tone: 'info', icon: Play },
  wait: { tone: 'neutral', icon: Pause },
  rollBack: { tone: 'warn', icon: Undo2 },
} as const;

/** This is also rendered without a quarantine, so that the dialog outlives the release. */
export function Quarantine({ isOn }: { readonly isOn: boolean }) {
  const words = useWords();
  const denial = useDenial('cluster:admin');
  const [change, setChange] = useState<Settling | 'release'>();
  const close = () => setChange(undefined);
  return (
    <>
      {isOn && (
        <Notice
          tone="warn"
          title={words.quarantine}
          action={
            <Button permission="cluster:admin" onPress={() => setChange('release')}>
              {words.release}
            </Button>
          }
        >
          {words.quarantineHint}
        </Notice>
      )}
      {denial === undefined && <Report isOn={isOn} onSettle={setChange} />}
      {change === 'release' && <ReleaseDialog onClose={close} />}
      {typeof change === 'object' && change.verb === 'release' && (
        <RepairDialog gid={change.gid} intent={{ action: 'release' }} onClose={close} />
      )}
      {typeof change === 'object' && change.verb !== 'release' && (
        <ActionDialog
          title={words[change.verb]}
          endpoint={`POST /v1/quarantine/${change.verb}`}
          input={{ gid: change.gid }}
          confirmLabel={words[change.verb]}
          destructive
          onClose={close}
          command={(reason) => commandLine(`quarantine ${change.verb}`, [change.gid], { reason })}
        >
          <UntrustedText text={change.gid} mono />
          <p>{words.settled[change.verb]}</p>
        </ActionDialog>
      )}
    </>
  );
}

function verbsFor({ status, type, uncertain }: Unfinished): readonly Settling['verb'][] {
  const release = uncertain === true ? (['release'] as const) : [];
  if (status !== 'prepared' || type === 'workflow') return release;
  return type === 'tcc' || type === 'xa' ? ['submit', 'abort', ...release] : ['submit', ...release];
}

function ReleaseOutcome({ onRelease, detail, uncertain, uncommitted }: Unfinished) {
  const words = useWords();
  return (
    <>
      <Badge {...RELEASE_BADGES[onRelease]}>{words.releaseOutcomes[onRelease]}</Badge>
      {uncertain === true && (
        <div className="small">{uncommitted === true ? words.uncommitted : words.uncertain}</div>
      )}
      <div className="muted small">
        <ServerText text={detail} />
      </div>
    </>
  );
}

function RowActions({
  one,
  onSettle,
}: {
  readonly one: Unfinished;
  readonly onSettle: (settling: Settling) => void;
}) {
  const words = useWords();
  return (
    <div className="row">
      {verbsFor(one).map((verb) => (
        <Button key={verb} small onPress={() => onSettle({ verb, gid: one.gid })}>
          {words[verb === 'release' ? 'releaseOne' : verb]}
        </Button>
      ))}
    </div>
  );
}

function Report({
  isOn,
  onSettle,
}: {
  readonly isOn: boolean;
  readonly onSettle: (settling: Settling) => void;
}) {
  const words = useWords();
  const [position, setPosition] = useState('');
  const query = useRead('GET /v1/quarantine', { position, limit: 25 });
  // After the quarantine it is shown only while transactions are held.
  if (!isOn && position === '' && (query.data?.unfinished.length ?? 0) === 0) return null;

  return (
    <QueryState query={query}>
      {({ origin, unfinished, nextPosition }) => (
        <Card
          title={words.unfinished}
          flush
          actions={
            <>
              {origin && (
                <span className="muted small">
                  {words.dataOf} <Time ms={Date.parse(origin.time)} absolute />
                </span>
              )}
              {position !== '' && (
                <Button small onPress={() => setPosition('')}>
                  {words.first}
                </Button>
              )}
              {nextPosition !== '' && (
                <Button small onPress={() => setPosition(nextPosition)}>
                  {words.next}
                </Button>
              )}
            </>
          }
        >
          <Table
            label={words.unfinished}
            rows={unfinished}
            rowKey={({ gid }) => gid}
            empty={<Empty title={words.noUnfinished} />}
            columns={[
              {
                header: words.transaction,
                cell: ({ gid, type }) => (
                  <>
                    <GidLink gid={gid} />
                    <div className="muted small">{type}</div>
                  </>
                ),
              },
              {
                header: words.state,
                cell: ({ status }) => <Status value={status} />,
              },
              { header: words.onRelease, cell: (one) => <ReleaseOutcome {...one} /> },
              {
                header: words.actions,
                cell: (one) => <RowActions one={one} onSettle={onSettle} />,
              },
            ]}
          />
        </Card>
      )}
    </QueryState>
  );
}

async function countReleaseOutcomes(signal: AbortSignal) {
  const counts = { goOn: 0, wait: 0, rollBack: 0 };
  let position = '';
  do {
    const page = await call('GET /v1/quarantine', { position }, signal);
    for (const { onRelease } of page.unfinished) counts[onRelease] += 1;
    position = page.quarantined ? page.nextPosition : '';
  } while (position !== '');
  return counts;
}

function ReleaseDialog({ onClose }: { readonly onClose: () => void }) {
  const words = useWords();
  const format = useFormat();
  const query = useQuery({
    queryKey: ['fates in quarantine'],
    queryFn: ({ signal }) => countReleaseOutcomes(signal),
    gcTime: 0,
  });
  return (
    <ActionDialog
      title={words.release}
      endpoint="POST /v1/quarantine/release"
      input={query.isSuccess ? {} : undefined}
      confirmLabel={words.release}
      destructive
      confirmText="release"
      onClose={onClose}
      command={(reason) => commandLine('quarantine release', [], { reason })}
    >
      <p>{words.releaseEffect}</p>
      <QueryState query={query}>
        {(counts) => (
          <Facts
            items={(['goOn', 'wait', 'rollBack'] as const).map((outcome) => [
              words.releaseOutcomes[outcome],
              format.number(counts[outcome]),
            ])}
          />
        )}
      </QueryState>
    </ActionDialog>
  );
}
