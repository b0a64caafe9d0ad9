// All services that the cluster calls.

import { Gauge, Pause, Play, Plug, ShieldCheck } from 'lucide-react';
import { useState } from 'react';
import { href, useParams, useRead } from '../../data/index.ts';
import {
  Badge,
  Button,
  Card,
  Duration,
  Empty,
  ErrorKind,
  Link,
  Page,
  QueryState,
  Segments,
  Status,
  Table,
  TargetLink,
  TextField,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { LIMITS, PauseDialog, ResumeDialog, type Target } from './actions.tsx';
import { EgressDialog } from './egress.tsx';
import { useWords } from './words.ts';

const nameOf = ({ target }: Target) => target;

export default function TargetsPage() {
  const words = useWords();
  const [params, setParams] = useParams();
  const query = useRead('GET /v1/targets', { limit: 1_000 }, { everyMs: 2_000 });
  const [chosen, setChosen] = useState<Target>();
  const [isChecking, setChecking] = useState(false);
  const search = params.get('q') ?? '';
  const show = params.get('show') === 'trouble' ? 'trouble' : 'all';
  const matches = ({ target, health }: Target) =>
    target.toLowerCase().includes(search.trim().toLowerCase()) &&
    (show === 'all' || (health !== 'healthy' && health !== 'idle'));
  const Toggle = chosen?.pause ? ResumeDialog : PauseDialog;
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={
        <Button icon={ShieldCheck} onPress={() => setChecking(true)}>
          {words.checkUrl}
        </Button>
      }
    >
      <div className="toolbar">
        <TextField
          label={words.search}
          placeholder={words.search}
          hideLabel
          type="search"
          value={search}
          onChange={(q) => setParams({ q }, { replace: true })}
        />
        <Segments
          label={words.show}
          hideLabel
          value={show}
          onChange={(value) => setParams({ show: value === 'all' ? undefined : value })}
          options={[
            { value: 'all', label: words.all },
            { value: 'trouble', label: words.trouble },
          ]}
        />
      </div>
      <QueryState query={query}>
        {({ targets, total }) => (
          <>
            <Card flush>
              {total === 0 ? (
                <Empty title={words.none} icon={Plug}>
                  {words.noneHint}
                </Empty>
              ) : (
                <TargetTable rows={targets.filter(matches)} onToggle={setChosen} />
              )}
            </Card>
            {total > targets.length && <p className="muted">{words.cut(targets.length, total)}</p>}
          </>
        )}
      </QueryState>
      {chosen && <Toggle target={chosen.target} onClose={() => setChosen(undefined)} />}
      {isChecking && <EgressDialog onClose={() => setChecking(false)} />}
    </Page>
  );
}

function TargetTable({
  rows,
  onToggle,
}: {
  readonly rows: readonly Target[];
  readonly onToggle: (target: Target) => void;
}) {
  const words = useWords();
  const format = useFormat();
  const figure = (name: 'calls' | 'errors' | 'waiting', stuck?: true) =>
    ({
      header: words[name],
      align: 'end',
      hideBelow: 'sm',
      cell: ({ target, live }: Target) =>
        live?.[name] ? (
          <Link href={href('/transactions', { target, stuck })}>{format.number(live[name])}</Link>
        ) : (
          <span className="muted">{live ? 0 : '–'}</span>
        ),
    }) as const;
  return (
    <Table
      label={words.title}
      rows={rows}
      rowKey={nameOf}
      empty={<Empty title={words.noMatch} />}
      columns={[
        { header: words.target, cell: ({ target }) => <TargetLink target={target} /> },
        { header: words.health, cell: (target) => <Health target={target} /> },
        figure('calls'),
        figure('errors', true),
        figure('waiting', true),
        {
          header: words.latency,
          align: 'end',
          hideBelow: 'md',
          cell: ({ live }) => <Duration ms={live?.latencyMs?.p99 ?? null} />,
        },
        {
          header: words.actions,
          align: 'end',
          cell: (target) => (
            <Button
              small
              icon={target.pause ? Play : Pause}
              permission="txn:operate"
              onPress={() => onToggle(target)}
            >
              {target.pause ? words.resume : words.pause}
            </Button>
          ),
        },
      ]}
    />
  );
}

function Health({ target: { health, limits, live } }: { readonly target: Target }) {
  const words = useWords();
  const [commonest] = Object.keys(live?.errorsByKind ?? {});
  return (
    <div className="row">
      <Status value={health} />
      {LIMITS.some((name) => limits[name] !== null) && (
        <Badge tone="neutral" icon={Gauge}>
          {words.limited}
        </Badge>
      )}
      {commonest !== undefined && (
        <span className="hide-md">
          <ErrorKind kind={commonest} />
        </span>
      )}
    </div>
  );
}
