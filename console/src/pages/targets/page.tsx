// All services that the cluster calls.

import { Gauge, Pause, Play, Plug, ShieldCheck } from 'lucide-react';
import { useState } from 'react';
import { href, type ResponseOf, useParams, useRead } from '../../data/index.ts';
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
import { LongestWait } from './longest-wait.tsx';
import { useStuckCounts } from './stuck-counts.ts';
import { useWords } from './words.ts';

type Row = Target & { readonly stuck: number | undefined };

const NOT_CALLED = {
  health: 'idle',
  summary: '',
  pause: null,
  limits: { callsPerSecond: null, concurrency: null, releasePerSecond: null },
  downSinceMs: null,
  live: null,
} as const;

const nameOf = ({ target }: Target) => target;
const isUnhealthy = ({ health, stuck = 0 }: Row) =>
  stuck > 0 || (health !== 'healthy' && health !== 'idle');

/** A new leader lists a target only after it has retried a call to it. */
function rowsOf(
  { targets, total }: ResponseOf<'GET /v1/targets'>,
  counts: ReadonlyMap<string, number> | undefined,
): Row[] {
  const listed = new Set(targets.map(nameOf));
  const unlisted =
    total > targets.length ? [] : [...(counts?.keys() ?? [])].filter((name) => !listed.has(name));
  return [...targets, ...unlisted.map((target) => ({ ...NOT_CALLED, target }))]
    .map((one) => ({ ...one, stuck: counts && (counts.get(one.target) ?? 0) }))
    .sort((one, other) => Number(isUnhealthy(other)) - Number(isUnhealthy(one)));
}

export default function TargetsPage() {
  const words = useWords();
  const [params] = useParams();
  const query = useRead('GET /v1/targets', { limit: 1_000 }, { everyMs: 2_000 });
  const [chosen, setChosen] = useState<Target>();
  const [isChecking, setChecking] = useState(false);
  const search = params.get('q') ?? '';
  const show = params.get('show') === 'trouble' ? 'trouble' : 'all';
  const counts = useStuckCounts();
  const rows = query.data ? rowsOf(query.data, counts) : [];
  const matches = (row: Row) =>
    row.target.toLowerCase().includes(search.trim().toLowerCase()) &&
    (show === 'all' || isUnhealthy(row));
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
      <Filters search={search} show={show} />
      <QueryState query={query}>
        {({ targets, total }) => (
          <>
            <Card flush>
              {rows.length === 0 ? (
                <Empty title={words.none} icon={Plug}>
                  {words.noneHint}
                </Empty>
              ) : (
                <TargetTable rows={rows.filter(matches)} onToggle={setChosen} />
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

function Filters({ search, show }: { readonly search: string; readonly show: string }) {
  const words = useWords();
  const [, setParams] = useParams();
  return (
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
  );
}

function TargetTable({
  rows,
  onToggle,
}: {
  readonly rows: readonly Row[];
  readonly onToggle: (target: Target) => void;
}) {
  const words = useWords();
  const format = useFormat();
  const figure = (header: string, countOf: (row: Row) => number | undefined, stuck?: true) => {
    const cell = (row: Row) => {
      const count = countOf(row);
      if (!count) return <span className="muted">{count ?? '–'}</span>;
      return (
        <Link href={href('/transactions', { target: row.target, stuck })}>
          {format.number(count)}
        </Link>
      );
    };
    return { header, cell, align: 'end' } as const;
  };
  return (
    <Table
      label={words.title}
      rows={rows}
      rowKey={nameOf}
      empty={<Empty title={words.noMatch} />}
      columns={[
        { header: words.target, cell: ({ target }) => <TargetLink target={target} /> },
        { header: words.health, cell: (target) => <Health target={target} /> },
        figure(words.stuck, ({ stuck }) => stuck, true),
        figure(words.calls, ({ live }) => live?.calls),
        figure(words.errors, ({ live }) => live?.errors, true),
        figure(words.waiting, ({ live }) => live?.waiting),
        {
          header: words.longestWait,
          align: 'end',
          cell: ({ live }) => <LongestWait waits={live?.waits} />,
        },
        {
          header: words.latency,
          align: 'end',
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

function Health({ target: { health, limits, paths = [], live } }: { readonly target: Target }) {
  const words = useWords();
  const [commonest] = Object.keys(live?.errorsByKind ?? {});
  return (
    <div className="row">
      <Status value={health} />
      {paths.some(({ pause }) => pause !== null) && (
        <Badge tone="neutral" icon={Pause}>
          {words.pathPaused}
        </Badge>
      )}
      {[{ limits }, ...paths].some((one) => LIMITS.some((name) => one.limits[name] !== null)) && (
        <Badge tone="neutral" icon={Gauge}>
          {words.limited}
        </Badge>
      )}
      {commonest !== undefined && <ErrorKind kind={commonest} />}
    </div>
  );
}
