// One call: where it goes, each of its attempts, and its payload on request.

import { useMutation } from '@tanstack/react-query';
import { Eye, EyeOff } from 'lucide-react';
import { call, useRead } from '../../data/index.ts';
import {
  Badge,
  Button,
  Card,
  CopyButton,
  Duration,
  ErrorKind,
  ErrorNotice,
  QueryState,
  Status,
  Time,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { RepairButton, type RepairProps } from './actions.tsx';
import { BADGES } from './badges.ts';
import { curlOf, isPlainHttp } from './curl.ts';
import {
  type Detail,
  foldAttempts,
  isResolvable,
  isRunByWorker,
  isSpecificError,
  isTimer,
  isTypedWorkflow,
  nameOfStep,
  type Repairs,
  type Row,
  resultOf,
} from './model.ts';
import { useWords } from './words.ts';

const NAMED_MAX = 20;
/** A browser takes seconds to lay out a megabyte of text. */
const SHOWN_MAX = 20_000;

export function Call({
  detail,
  row,
  repairProps,
}: {
  detail: Detail;
  row: Row;
  repairProps: RepairProps;
}) {
  const words = useWords();
  const { state } = row;
  const edits = repairProps.repairs?.repairs.filter(({ action }) => action === 'edit-branch');
  const isWorkerStep = isRunByWorker(row, detail);
  const dataRow = isWorkerStep ? resultOf(row, detail) : row;
  const notKept = row.op === 'resume' ? 0 : row.attemptCount - row.attempts.length;
  const actions = repairsOf(row, detail, repairProps.repairs);
  return (
    <Card
      title={titleOf(row, detail, words)}
      actions={
        actions.length > 0 &&
        actions.map((action) => (
          <RepairButton
            key={action}
            intent={{ action, row, isStep: isWorkerStep }}
            {...repairProps}
          />
        ))
      }
    >
      <div className="stack">
        <div className="row">
          <Badge {...BADGES[state]}>{words.states[state]}</Badge>
          <Destination row={row} detail={detail} />
          <After row={row} detail={detail} />
          {row.nextTryMs !== null && detail.obstacle?.hold === null && (
            <span className="one-others">
              <span className="muted">{words.nextTry}</span> <Time ms={row.nextTryMs} />
            </span>
          )}
        </div>
        {isWorkerStep && <Timing row={row} />}
        {row.exhausted && <p>{words.exhaustedHint}</p>}
        {row.attempts.length > 0 && <Attempts row={row} />}
        {notKept > 0 && <p className="small muted">{words.notKept(notKept)}</p>}
        <StackTrace row={row} />
        <Text label={words.idempotencyKey} text={row.idempotencyKey ?? ''} />
        <Text label={words.paymentIds} text={row.payment?.ids.join('\n') ?? ''} />
        <Text label={words.inputs} text={linesOf(row.inputs, ' ← ')} />
        {detail.redacted && <p className="small muted">{words.redacted}</p>}
        {dataRow && row.op !== 'resume' && (
          <Payload key={edits?.at(-1)?.seq} gid={detail.gid} row={dataRow} />
        )}
      </div>
    </Card>
  );
}

function After({ row, detail }: { row: Row; detail: Detail }) {
  const words = useWords();
  // The list of a typed workflow shows the order.
  if (isTypedWorkflow(detail) || row.after.length === 0) return null;
  const before = row.after
    .slice(0, NAMED_MAX)
    .flatMap((one) => detail.rows[one] ?? [])
    .map(nameOfStep);
  return (
    <span className="muted">
      <UntrustedText
        text={words.after(before.join(', ') + (row.after.length > NAMED_MAX ? ' …' : ''))}
      />
    </span>
  );
}

function repairsOf(
  row: Row,
  detail: Detail,
  repairs: Repairs | undefined,
): readonly ('edit-branch' | 'resolve-branch')[] {
  if (isRunByWorker(row, detail)) {
    const isOpen = row.op === 'action' && row.status === 'prepared';
    return isOpen || isResolvable(row, repairs) ? ['resolve-branch'] : [];
  }
  // The compensation is shown below its step, whose button would have the same name.
  const isIdleUndo = isTypedWorkflow(detail) && row.compensates !== null && !row.wanted;
  return isIdleUndo ? ['edit-branch'] : ['edit-branch', 'resolve-branch'];
}

function titleOf(row: Row, detail: Detail, words: ReturnType<typeof useWords>): string {
  const { branchId, stepName, op } = row;
  if (op === 'resume') return words.callback;
  if (isTypedWorkflow(detail)) return words.step(visible(nameOfStep(row)), op);
  return words.call(visible(stepName === null ? branchId : `${branchId} (${stepName})`), op);
}

function linesOf(pairs: Readonly<Record<string, string>> | undefined, between: string): string {
  return Object.entries(pairs ?? {})
    .map((pair) => pair.join(between))
    .join('\n');
}

/** Where a call goes, or when a timer ends. */
function Destination({ row, detail }: { row: Row; detail: Detail }) {
  const words = useWords();
  if (row.op !== 'resume' && isTypedWorkflow(detail) && row.url === detail.rows[0]?.url)
    return <span>{words.code}</span>;
  if (!isTimer(row)) return row.url === '' ? words.noUrl : <UntrustedText mono text={row.url} />;
  const endMs = row.finishedMs ?? row.untilMs;
  if (endMs === undefined) return words.noTimeout;
  const planned = row.op === 'sleep' ? words.sleepsUntil : words.timesOut;
  return (
    <span>
      {row.finishedMs === null ? planned : words.ended} <Time ms={endMs} absolute />
    </span>
  );
}

export function Timing({ row: { createdMs, finishedMs } }: { row: Row }) {
  const words = useWords();
  return (
    <p className="small muted">
      {words.started} <Time ms={createdMs} absolute />
      {finishedMs !== null && (
        <>
          {' · '}
          {words.took} <Duration ms={finishedMs - createdMs} />
        </>
      )}
    </p>
  );
}

function Attempts({ row }: { row: Row }) {
  const words = useWords();
  const format = useFormat();
  return (
    <ol className="one-attempts" aria-label={words.attempts}>
      {foldAttempts(row.attempts).map(({ first, last, count }) => (
        <li key={first.attempt}>
          <div className="row">
            <strong>
              #{first.attempt}
              {count > 1 && `–${last.attempt}`}
            </strong>
            {last.outcome === 'unknown' && isSpecificError(last.errorKind) ? (
              <ErrorKind kind={last.errorKind} />
            ) : (
              <Status value={last.outcome} />
            )}
            <Time ms={last.atMs} absolute />
            <span className="muted small">
              {words.took} <Duration ms={last.durationMs} />
            </span>
            {last.nextTryMs !== null && (
              <span className="muted small">{words.planned(format.clock(last.nextTryMs))}</span>
            )}
          </div>
          {last.answer && (
            <div className="muted">
              <UntrustedText mono text={last.answer} />
            </div>
          )}
          {count > 1 && <p className="muted small">{words.same(count, format.time(first.atMs))}</p>}
        </li>
      ))}
    </ol>
  );
}

/** Only the last exception of a row has a stack trace. */
function StackTrace({ row }: { row: Row }) {
  const words = useWords();
  const { stack, attempt } = row.attempts.findLast((one) => one.stack !== undefined) ?? {};
  if (stack === undefined || attempt === undefined) return null;
  return (
    <div className="one-trace">
      <Text label={words.stackTrace(attempt)} text={stack} />
    </div>
  );
}

/** Each read is audited, so it is never refetched automatically, and never cached. */
export function Payload({ gid, row }: { gid: string; row: Row }) {
  const words = useWords();
  const format = useFormat();
  const { data, error, isPending, mutate, reset } = useMutation({
    mutationFn: () => call('GET /v1/transactions/{gid}', { gid, payloads: true, fromRow: row.row }),
    gcTime: 0,
  });
  const kind = (['result', 'signal', 'resume'] as const).find((op) => op === row.op) ?? 'call';
  // After a continue-as-new, another row has this position.
  const fetched = data?.rows[0]?.branchId === row.branchId ? data.rows[0] : undefined;
  const isShown = data !== undefined || isPending;
  return (
    <>
      <div className="row">
        <Button
          icon={isShown ? EyeOff : Eye}
          permission="payload:read"
          onPress={() => (isShown ? reset() : mutate())}
        >
          {(isShown ? words.hide : words.reveal)[kind]}
        </Button>
        <span className="small muted">
          {kind !== 'resume' && `${format.bytes(row.payloadBytes)} · `}
          {words.audited}
        </span>
      </div>
      {error !== null && <ErrorNotice error={error} />}
      {data && fetched && <Revealed detail={data} row={fetched} />}
    </>
  );
}

function WorkflowResult({ detail: { data } }: { detail: Detail }) {
  const words = useWords();
  const label = words.result + (data?.resultText === undefined ? ' (base64)' : '');
  return <Text label={label} text={data?.resultText ?? data?.result ?? ''} />;
}

function Revealed({ detail, row }: { detail: Detail; row: Row }) {
  const words = useWords();
  const { headers = {}, customData = '', inputText } = detail.data ?? {};
  if (row.op === 'resume') {
    return (
      <>
        <Text label={words.input} text={inputText ?? customData} />
        <WorkflowResult detail={detail} />
        <Text label={words.headers} text={linesOf(headers, ': ')} />
      </>
    );
  }
  if (row.op === 'result' || row.op === 'signal') {
    const label = row.op === 'result' ? words.result : words.signalData;
    return <Text label={label} text={row.payload?.data ?? words.noData} />;
  }
  return (
    <>
      <Text
        label={words.payload + (row.payload?.encoding === 'base64' ? ' (base64)' : '')}
        text={row.payload?.data ?? ''}
      />
      <Text label={words.headers} text={linesOf(headers, ': ')} />
      <Text label={words.stepHeaders} text={linesOf(row.headers, ': ')} />
      <Text label={words.values} text={linesOf(row.values, ' = ')} />
      <Text label={words.customData} text={customData} />
      <WorkflowResult detail={detail} />
      {isPlainHttp(detail, row) && row.inputs === undefined ? (
        <Curl detail={detail} row={row} />
      ) : (
        <p className="small muted">{words.noCurl}</p>
      )}
    </>
  );
}

/** A client chose the URL and payload. It must not trick an operator into a call that the egress policy denies. */
function Curl({ detail, row }: { detail: Detail; row: Row }) {
  const words = useWords();
  const { origin, pathname } = new URL(row.url);
  const query = useRead('GET /v1/egress', { url: origin + pathname }, { live: false });
  return (
    <QueryState query={query}>
      {({ allowed }) => (
        <>
          {allowed && <Text label="curl" text={curlOf(detail, row)} />}
          <p className="small muted">{allowed ? words.curlHint : words.curlDenied}</p>
        </>
      )}
    </QueryState>
  );
}

/** JSON is shown as it was sent. Parsing it would round long numbers. */
export function Text({ label, text }: { label: string; text: string }) {
  const words = useWords();
  if (text === '') return null;
  return (
    <figure className="one-text" aria-label={label}>
      <figcaption className="row small muted">
        {label} <CopyButton text={text} label={words.copy(label)} />{' '}
        {text.length > SHOWN_MAX && words.cut}
      </figcaption>
      <UntrustedText mono block text={text.slice(0, SHOWN_MAX)} />
    </figure>
  );
}

/** The input and the result of a typed workflow. Like a payload, they are read only on request. */
export function WorkflowData({ detail }: { detail: Detail }) {
  const words = useWords();
  const [callback] = detail.rows;
  return (
    callback && (
      <Card title={words.workflowData}>
        <div className="stack">
          <Payload key={detail.run} gid={detail.gid} row={callback} />
        </div>
      </Card>
    )
  );
}
