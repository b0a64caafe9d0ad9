// The schedules, with their states and counts. The filter is in the URL.

import { CalendarClock } from 'lucide-react';
import { useEffect, useState } from 'react';
import { href, useParams, useRead } from '../../data/index.ts';
import {
  Button,
  Card,
  type Column,
  Empty,
  Link,
  Loading,
  Page,
  QueryState,
  Select,
  Table,
  TextField,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import {
  type BulkChoice,
  BulkDialog,
  type Choice,
  ScheduleButtons,
  ScheduleDialog,
} from './dialogs.tsx';
import { type Schedule, STATES, Starts, State, startsRuns, Times } from './summary.tsx';
import { useWords } from './words.ts';

export default function SchedulesPage() {
  const words = useWords();
  const [params, setParams] = useParams();
  const [prefix, cursor] = [params.get('prefix') ?? '', params.get('cursor') ?? undefined];
  const state = STATES.find((one) => one === params.get('state'));
  const query = useRead(
    'GET /v1/schedules',
    { prefix: prefix.trim() || undefined, state, cursor },
    { keepPrevious: true },
  );
  const [choice, setChoice] = useState<Choice>();
  const columns = useColumns(setChoice);
  const { schedules: shown = [], next = null } = query.isPlaceholderData ? {} : (query.data ?? {});
  // A filter by state scans, so an empty page can have a next one.
  const isSearching = shown.length === 0 && next !== null;
  useEffect(() => {
    if (isSearching) setParams({ cursor: next }, { replace: true });
  }, [isSearching, next, setParams]);
  const empty =
    params.size > 0 ? (
      <Empty icon={CalendarClock} title={words.noMatch} />
    ) : (
      <Empty icon={CalendarClock} title={words.none}>
        {words.noneHint}
      </Empty>
    );
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={<BulkButtons shown={shown} />}
    >
      <div className="stack">
        <Filters prefix={prefix} state={state} />
        <Card flush>
          <QueryState query={query}>
            {({ schedules }) => (
              <Table
                label={words.title}
                rows={schedules}
                rowKey={({ id }) => id}
                columns={columns}
                empty={isSearching ? <Loading /> : empty}
              />
            )}
          </QueryState>
        </Card>
        <div className="row">
          {cursor !== undefined && (
            <Button onPress={() => setParams({ cursor: null })}>{words.first}</Button>
          )}
          {next !== null && (
            <Button onPress={() => setParams({ cursor: next })}>{words.more}</Button>
          )}
        </div>
      </div>
      {choice && <ScheduleDialog choice={choice} onClose={() => setChoice(undefined)} />}
    </Page>
  );
}

function Filters({ prefix, state }: { prefix: string; state: Schedule['state'] | undefined }) {
  const [words, [, setParams]] = [useWords(), useParams()];
  return (
    <div className="grid">
      <TextField
        label={words.prefix}
        mono
        maxLength={80}
        value={prefix}
        onChange={(text) => setParams({ prefix: text, cursor: null }, { replace: true })}
      />
      <Select<string>
        label={words.state}
        value={state ?? 'all'}
        options={[
          { value: 'all', label: words.allStates },
          ...STATES.map((value) => ({ value, label: words.states[value] })),
        ]}
        onChange={(value) => setParams({ state: value === 'all' ? null : value, cursor: null })}
      />
    </div>
  );
}

function BulkButtons({ shown }: { shown: readonly Schedule[] }) {
  const words = useWords();
  const [choice, setChoice] = useState<BulkChoice>();
  const choices: readonly BulkChoice[] = [
    { action: 'pause', schedules: shown.filter(({ paused }) => paused === null) },
    { action: 'resume', schedules: shown.filter(({ paused }) => paused !== null) },
  ];
  return (
    <>
      {choices
        .filter(({ schedules }) => schedules.length > 1)
        .map((one) => (
          <Button key={one.action} permission="schedule:operate" onPress={() => setChoice(one)}>
            {words.bulk[one.action](one.schedules.length)}
          </Button>
        ))}
      {choice && <BulkDialog choice={choice} onClose={() => setChoice(undefined)} />}
    </>
  );
}

function useColumns(onChoose: (choice: Choice) => void): readonly Column<Schedule>[] {
  const [words, format] = [useWords(), useFormat()];
  const count = (header: string, of: keyof Schedule['counts']): Column<Schedule> => ({
    header,
    align: 'end',
    cell: ({ counts }) => format.number(counts[of]),
  });
  return [
    {
      header: words.schedule,
      cell: (schedule) => (
        <>
          <Link href={href('/schedule', { id: schedule.id })}>
            <UntrustedText mono text={schedule.id} />
          </Link>
          <div className="small muted">
            <Starts {...schedule} /> · <Times {...schedule} />
          </div>
        </>
      ),
    },
    { header: words.state, cell: (schedule) => <State {...schedule} /> },
    {
      header: words.next,
      cell: (schedule) => <Time ms={startsRuns(schedule) ? schedule.nextMs : null} />,
    },
    count(words.outcomes.started, 'started'),
    count(words.failed, 'failed'),
    count(words.outcomes.skipped, 'skipped'),
    count(words.outcomes.missed, 'missed'),
    count(words.outcomes.in_doubt, 'inDoubt'),
    {
      header: words.actions,
      cell: (schedule) => <ScheduleButtons small schedule={schedule} onChoose={onChoose} />,
    },
  ];
}
