// The audit log. Records are immutable, so a page is static, and a button announces newer ones.

import { useQuery } from '@tanstack/react-query';
import { ArrowUp, Lock, ScrollText, X } from 'lucide-react';
import { useState } from 'react';
import {
  call,
  href,
  type InputOf,
  type ResponseOf,
  useDenial,
  useParams,
  useRead,
} from '../../data/index.ts';
import {
  Button,
  ButtonLink,
  Card,
  CommandLine,
  commandLine,
  Empty,
  Link,
  Page,
  QueryState,
  Status,
  Table,
  TextField,
  Time,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { type AuditRecord, JobAction, RecordDialog, Subject } from './record.tsx';
import { useWords } from './words.ts';

const FILTERS = ['actor', 'action', 'subject'] as const;
const PAGE_LENGTH = 50;
const REQUESTS_MAX = 25;

/** A node scans a bounded number of records per request, so a rare match takes several. */
async function readPage(filter: InputOf<'GET /v1/audit'>, signal: AbortSignal) {
  const records: AuditRecord[] = [];
  let { from } = filter;
  for (let count = 1; ; count += 1) {
    const page = await call(
      'GET /v1/audit',
      { ...filter, from, limit: PAGE_LENGTH - records.length },
      signal,
    );
    records.push(...page.records);
    if (page.next === null || records.length >= PAGE_LENGTH || count === REQUESTS_MAX)
      return { ...page, records };
    from = page.next;
  }
}

export default function AuditPage() {
  const words = useWords();
  const denial = useDenial('audit:read');
  return (
    <Page title={words.title} description={words.description}>
      {denial === undefined ? (
        <Records />
      ) : (
        <Card>
          <Empty title={denial} icon={Lock} />
        </Card>
      )}
    </Page>
  );
}

function Records() {
  const words = useWords();
  const [params, setParams] = useParams();
  const [chosen, setChosen] = useState<AuditRecord>();
  const filter = Object.fromEntries(FILTERS.map((name) => [name, params.get(name) || undefined]));
  const from = Number(params.get('from')) || undefined;
  const query = useQuery({
    queryKey: ['audit page', filter, from],
    queryFn: ({ signal }) => readPage({ ...filter, from }, signal),
    gcTime: 0,
    staleTime: Number.POSITIVE_INFINITY,
  });
  const isWatching = from === undefined && query.isSuccess;
  const newest = useRead('GET /v1/audit', { ...filter, limit: 1 }, { enabled: isWatching });
  const hasNewRecords =
    isWatching && (newest.data?.records[0]?.seq ?? 0) > (query.data.records[0]?.seq ?? 0);
  return (
    <>
      <div className="toolbar">
        {FILTERS.map((name) => (
          <TextField
            key={name}
            label={words[name]}
            placeholder={words[`${name}Hint`]}
            value={filter[name] ?? ''}
            onChange={(value) => setParams({ [name]: value, from: undefined }, { replace: true })}
          />
        ))}
        {FILTERS.some((name) => filter[name]) && (
          <ButtonLink href="/audit" variant="quiet" icon={X}>
            {words.clear}
          </ButtonLink>
        )}
        <span style={{ visibility: hasNewRecords ? 'visible' : 'hidden' }}>
          <Button variant="primary" icon={ArrowUp} onPress={() => void query.refetch()}>
            {words.showNew}
          </Button>
        </span>
      </div>
      <QueryState query={query}>
        {(page) => (
          <>
            <Card flush>
              <RecordTable records={page.records} hasMore={page.next !== null} onOpen={setChosen} />
            </Card>
            <Footer from={from} {...page} />
          </>
        )}
      </QueryState>
      {chosen && <RecordDialog record={chosen} onClose={() => setChosen(undefined)} />}
    </>
  );
}

function Footer({
  from,
  next,
  first,
  last,
}: ResponseOf<'GET /v1/audit'> & { readonly from: number | undefined }) {
  const words = useWords();
  const [, setParams] = useParams();
  return (
    <>
      <div className="row">
        {from !== undefined && (
          <Button onPress={() => setParams({ from: undefined })}>{words.newest}</Button>
        )}
        {next !== null && (
          <Button onPress={() => setParams({ from: String(next) })}>{words.older}</Button>
        )}
        <span className="muted small">
          {last > 0 && words.kept(first, last)} {words.verify}
        </span>
      </div>
      <CommandLine line={commandLine('audit verify', [])} />
    </>
  );
}

interface TableProps {
  readonly records: readonly AuditRecord[];
  readonly hasMore: boolean;
  readonly onOpen: (record: AuditRecord) => void;
}

function RecordTable({ records, hasMore, onOpen }: TableProps) {
  const words = useWords();
  return (
    <Table
      label={words.title}
      rows={records}
      rowKey={({ seq }) => String(seq)}
      empty={
        <Empty title={words.none} icon={ScrollText}>
          {hasMore && words.noneYet}
        </Empty>
      }
      columns={[
        {
          header: words.number,
          cell: (record) => (
            <Button
              small
              icon={ScrollText}
              label={words.record(record.seq)}
              onPress={() => onOpen(record)}
            >
              {record.seq}
            </Button>
          ),
        },
        { header: words.when, hideBelow: 'sm', cell: ({ timeMs }) => <Time ms={timeMs} /> },
        {
          header: words.actor,
          hideBelow: 'sm',
          cell: ({ actor }) => (
            <Link href={href('/audit', { actor: actor.name })}>
              <UntrustedText text={actor.name} />
            </Link>
          ),
        },
        {
          header: words.action,
          cell: (record) => <RecordSummary {...record} />,
        },
        {
          header: words.subject,
          hideBelow: 'sm',
          cell: ({ action, subject }) => <Subject action={action} subject={subject} />,
        },
        {
          header: words.reason,
          hideBelow: 'md',
          cell: ({ reason }) => <UntrustedText text={reason} />,
        },
      ]}
    />
  );
}

function RecordSummary({ action, outcome, subject, actor, timeMs, after }: AuditRecord) {
  return (
    <>
      <span className="mono nowrap">{visible(action)}</span>{' '}
      {outcome !== 'done' && <Status value={outcome} />}
      <JobAction action={action} after={after} />
      <div className="only-sm">
        <Subject action={action} subject={subject} />
        <div className="muted small">
          <UntrustedText text={actor.name} /> · <Time ms={timeMs} />
        </div>
      </div>
    </>
  );
}
