// assent txn list, show and explain.

import type { ResponseOf } from '../../contract/index.ts';
import { needsResolution } from '../../shared/responses/error-kinds.ts';
import { command } from '../definition.ts';
import { usageFailure } from '../failure.ts';
import { flag, integer, optional, orElse, REASON, text } from '../parameters.ts';
import { durationText, numberText, operand, pathOption, shellQuote, timeText } from '../text.ts';
import { columnIfUsed, type Lines, type View } from '../view.ts';
import { FILTER_OPTIONS, filterOf, GID, START_TARGET } from './filter.ts';
import { rowStateText, showTimeline } from './timeline.ts';
import {
  lineageFacts,
  progressText,
  relatedCommands,
  rowNote,
  waitingText,
} from './workflow-text.ts';

/** A row of the list. Its `obstacle` is the call that blocks the transaction, if any. */
type Summary = ResponseOf<'GET /v1/transactions'>['transactions'][number];
type Detail = ResponseOf<'GET /v1/transactions/{gid}'>;

const PAGE_MAX = 1_000;

function pairsText(
  pairs: Readonly<Record<string, string>> | undefined,
  pairSeparator: string,
  listSeparator: string,
): string {
  return Object.entries(pairs ?? {})
    .map((pair) => pair.join(pairSeparator))
    .join(listSeparator);
}

async function csvOf(transactions: readonly Summary[]): Promise<Lines> {
  const { csvLine } = await import('../csv.ts');
  return [
    'gid,type,status,created,finished,attempts,target,error,name,labels,outcome,failure,reason',
    transactions.map(
      ({
        gid,
        type,
        status,
        createdMs,
        finishedMs,
        attemptCount,
        obstacle: blocker,
        name,
        labels,
        outcome,
        restartedAs,
        failure,
      }) =>
        csvLine([
          gid,
          type,
          status,
          timeText(createdMs),
          finishedMs && timeText(finishedMs),
          attemptCount,
          blocker?.target,
          blocker?.errorKind,
          name,
          pairsText(labels, '=', ','),
          restartedAs === undefined ? outcome : 'restarted',
          failure?.kind,
          failure?.reason,
        ]),
    ),
  ];
}

function outcomeText({ outcome, restartedAs }: Summary, view: View): string | undefined {
  if (restartedAs !== undefined) return 'restarted';
  return outcome && (outcome === 'none' ? 'undone' : view.colors.red('not undone'));
}

function failureText({ failure }: Summary): string | undefined {
  return failure && [failure.kind, failure.reason || failure.step].filter(Boolean).join(': ');
}

const list = command({
  name: 'txn list',
  summary: 'List transactions, newest first.',
  details: 'If --gid-prefix can match finished transactions, results are sorted by gid.',
  example: '--stuck --older-than 5m',
  options: {
    ...FILTER_OPTIONS,
    limit: orElse('30', integer('Maximum number of results.', 1, 100_000)),
    cursor: optional(text('cursor', 'Continue an earlier list with the same filter.')),
    csv: flag('Print CSV.'),
  },
  prints: ['GET /v1/transactions'],
  async run(input, session) {
    if (input.csv && session.globals.json) throw usageFailure('give --csv or --json, but not both');
    const filter = await filterOf(input, session);
    const transactions: Summary[] = [];
    const response = await session.withProgress(async (progress) => {
      let { cursor } = input;
      let index: number | undefined;
      for (let scanned = 0; ; ) {
        const limit = Math.min(PAGE_MAX, input.limit - transactions.length);
        const page = await session.cluster.call('GET /v1/transactions', {
          ...filter,
          cursor,
          limit,
        });
        transactions.push(...page.transactions);
        scanned += page.scanned;
        index ??= page.index;
        if (page.next === null || transactions.length >= input.limit)
          return { ...page, transactions, scanned, index };
        cursor = page.next;
        progress.update(`${numberText(transactions.length)} found among ${numberText(scanned)}`);
      }
    });
    if (input.csv && response.next !== null) session.note(nextPageHint(response.next));
    return response;
  },
  show({ transactions, next, nowMs }, view, { csv }) {
    if (csv) return csvOf(transactions);
    const sample =
      transactions.find(({ obstacle: blocker }) => blocker !== null) ?? transactions[0];
    if (sample === undefined) return 'No matching transactions.';
    return [
      view.table(transactions, {
        gid: ({ gid }) => gid,
        ...columnIfUsed(transactions, 'name', ({ name }) => name),
        type: ({ type }) => type,
        status: (summary) => view.state(summary.shownStatus),
        age: ({ createdMs }) => durationText(nowMs - createdMs),
        tries: ({ attemptCount }) => attemptCount,
        'stuck on': ({ obstacle: blocker }) =>
          blocker &&
          [view.colors.red(blocker.errorKind), blocker.target].filter(Boolean).join(' at '),
        ...columnIfUsed(transactions, 'labels', ({ labels }) => pairsText(labels, '=', ', ')),
        ...columnIfUsed(transactions, 'outcome', (summary) => outcomeText(summary, view)),
        ...columnIfUsed(transactions, 'failure', failureText),
      }),
      next !== null && ['', nextPageHint(next)],
      view.next({ 'Show one': `txn show ${operand(sample.gid)}` }),
    ];
  },
});

function nextPageHint(cursor: string): string {
  return `There may be more. Raise --limit, or add --cursor ${shellQuote(cursor)}`;
}

/** Errors that suggest that the call itself is wrong, so that waiting does not help. */
const PERMANENT_ERROR =
  /^(http_(3..|40[045]|41[0345]|422)|grpc_(unimplemented|not_found|invalid_argument)|dns|egress_denied|invalid_call|refused)$/;

/** Errors whose cause is in the text of the attempt, which an explanation never quotes. */
const ERROR_WITH_TEXT = /^(http_|grpc_|exception$|nondeterminism$)/;

type Stuck = Pick<Summary, 'gid' | 'type' | 'obstacle'>;

/** A call that the cluster retries may never have reached its service, so its success proves nothing. */
function isParkedForReceipt(blocker: Stuck['obstacle']): boolean {
  return blocker?.errorKind === 'no_receipt' && blocker.nextTryMs === null;
}

/** Suggests commands that repair the stuck call (the API's `obstacle`). */
function repairSuggestions(
  { gid, type, obstacle: blocker }: Stuck,
  url: string | null | undefined,
) {
  if (blocker === null) return {};
  const stepArguments = [gid, blocker.branchId ?? '', blocker.op ?? ''];
  const step =
    (stepArguments.some((arg) => arg.startsWith('-')) ? '-- ' : '') +
    stepArguments.map(shellQuote).join(' ');
  if (needsResolution(blocker.errorKind) || blocker.errorKind === 'payment_overdue')
    return { 'Record the outcome': `txn resolve --outcome OUTCOME --reason WHY ${step}` };
  if (blocker.errorKind === 'no_receipt') {
    if (!isParkedForReceipt(blocker)) return {};
    const response = type === 'workflow' && blocker.op === 'action' ? '--response JSON ' : '';
    return {
      'If it has no SDK': `txn resolve --outcome succeeded ${response}--reason WHY ${step}`,
    };
  }
  const result = {
    'If it has succeeded':
      type === 'workflow' &&
      blocker.op === 'action' &&
      `txn resolve --outcome succeeded --response JSON --reason WHY ${step}`,
  };
  if (!PERMANENT_ERROR.test(blocker.errorKind)) return result;
  return {
    ...result,
    'Check the policy':
      blocker.errorKind === 'egress_denied' && `check egress ${operand(url ?? 'URL')}`,
    'Fix the call':
      (type !== 'workflow' || blocker.op !== 'action') && `txn edit --url URL --reason WHY ${step}`,
    'If done manually':
      (type !== 'workflow' || blocker.op === 'compensate') &&
      `txn resolve --outcome succeeded --reason WHY ${step}`,
  };
}

type Signals = NonNullable<Detail['untakenSignals']>;

function signalsText(signals: Signals | undefined, countOf: (one: Signals[number]) => number) {
  return signals
    ?.filter((one) => countOf(one) > 0)
    .map((one) => `${one.name} (${countOf(one)})`)
    .join(', ');
}

function remainsFacts({
  gid,
  forced,
  effects,
  untakenSignals,
}: Pick<
  ResponseOf<'GET /v1/transactions/{gid}'>,
  'gid' | 'forced' | 'effects' | 'untakenSignals'
>) {
  const steps = effects?.map(
    (one) =>
      `${one.stepName ?? one.step}${one.gid === gid ? '' : ` of ${one.gid}`}${one.state === 'done' ? '' : ' (in doubt)'}`,
  );
  return {
    'not undone': (steps ?? forced?.notUndone)?.join(', '),
    'untaken signals': signalsText(untakenSignals, ({ count, rejected }) => count - rejected),
    'rejected signals': signalsText(untakenSignals, ({ rejected }) => rejected),
  };
}

/** Suggests the next commands. `hold` is why the blocking call is not being sent, or null. */
function suggestedCommands(stuck: Stuck, url: string | null | undefined) {
  const { gid, obstacle: blocker } = stuck;
  if (blocker?.target === START_TARGET && blocker.hold === null)
    return {
      'End it': blocker.errorKind === 'parked' && `txn force-stop --reason WHY ${operand(gid)}`,
    };
  const target = blocker?.target ? operand(blocker.target) : undefined;
  return {
    'See the target': target && `target show ${target}`,
    'Resume the target':
      blocker?.hold === 'paused' &&
      target &&
      `target resume ${target}${pathOption(blocker.pausedPath)}`,
    'See the quarantine': blocker?.hold === 'quarantine' && 'quarantine status',
    [isParkedForReceipt(blocker) ? 'If a gateway was at fault' : 'Retry now']:
      blocker?.hold === null && !needsResolution(blocker.errorKind) && `txn retry ${operand(gid)}`,
    ...repairSuggestions(stuck, url),
  };
}

/** Shows each distinct stack trace once, because a fan-out throws the same one many times. */
function showTraces(
  attempts: readonly { step: string; attempt: number; stack?: string | undefined }[],
  view: View,
): Lines {
  const lastByStack = new Map(attempts.map((one) => [one.stack, one]));
  return [...lastByStack.values()].map(
    ({ step, attempt, stack }) =>
      stack !== undefined &&
      view.section([
        `Stack trace of ${step}, try ${attempt}:`,
        // The text's line breaks are escaped by now, like all text from the cluster.
        ...stack.split('\\n').map((frame) => `  ${frame}`),
      ]),
  );
}

function showRows(detail: Detail, view: View): Lines {
  const { nowMs } = detail;
  // A typed workflow's first branch row has the op `resume`. Its step names are also its branch
  // ids, which the repair commands take, so the redundant name column is hidden.
  const rows = detail.rows.map((row) =>
    row.stepName !== null && detail.rows[0]?.op === 'resume' ? { ...row, stepName: null } : row,
  );
  const attempts = rows
    .flatMap(({ branchId, stepName, op, attempts: rowAttempts }) =>
      rowAttempts.map((one) => ({
        ...one,
        step: [branchId, stepName, op].filter(Boolean).join(' '),
      })),
    )
    .sort((a, b) => a.atMs - b.atMs);
  return [
    view.section(
      view.table(
        rows.filter(({ op }) => op !== 'result'),
        {
          branch: ({ branchId }) => branchId,
          ...columnIfUsed(rows, 'name', ({ stepName }) => stepName),
          op: ({ op }) => op,
          status: (row) => rowStateText(row, view),
          tries: ({ attemptCount }) => attemptCount,
          'next retry': ({ nextTryMs }) => view.when(nextTryMs, nowMs),
          ...columnIfUsed(rows, 'note', (row) => rowNote(row, nowMs, view)),
          url: ({ url }) => url,
        },
      ),
    ),
    view.section(
      view.table(attempts, {
        called: ({ atMs }) => timeText(atMs),
        step: ({ step }) => step,
        try: ({ attempt }) => attempt,
        ms: ({ durationMs }) => Math.round(durationMs),
        result: ({ errorKind, outcome }) =>
          errorKind === null ? outcome : view.colors.red(errorKind),
        answer: ({ answer }) => answer,
      }),
    ),
    showTraces(attempts, view),
    view.section(
      rows.flatMap(
        ({ branchId, op, awaited, idempotencyKey, payment, payload, headers, inputs, values }) =>
          [
            awaited && idempotencyKey && `Idempotency key of ${branchId} ${op}: ${idempotencyKey}`,
            payment &&
              `Provider's id of ${branchId} ${op}: ${payment.ids.join(', ')}${payment.pending ? ' (pending at the provider)' : ''}`,
            payload && `Payload of ${branchId} ${op} (${payload.encoding}): ${payload.data}`,
            headers && `Headers of ${branchId} ${op}: ${pairsText(headers, ': ', '; ')}`,
            inputs && `Inputs of ${branchId} ${op}: ${pairsText(inputs, ' from ', ', ')}`,
            values && `Result of ${branchId} ${op}: ${pairsText(values, ' is ', ', ')}`,
          ].filter((line) => typeof line === 'string'),
      ),
    ),
  ];
}

function withPage(detail: Detail, { rows, nextRow, awaitedChildren: more }: Detail): Detail {
  const { awaitedChildren: before } = detail;
  const awaitedChildren = more === undefined ? before : [...(before ?? []), ...more];
  return { ...detail, rows: [...detail.rows, ...rows], nextRow, awaitedChildren };
}

const show = command({
  name: 'txn show',
  summary: 'Show a transaction with its timeline, calls, attempts and repairs.',
  example: 'order-7',
  args: { gid: GID },
  options: {
    payloads: flag('Include payloads, headers and the results of a workflow. This is audited.'),
    reason: optional(REASON),
  },
  prints: ['transaction'],
  async run(input, { cluster }) {
    const read = (fromRow?: number) =>
      cluster.call('GET /v1/transactions/{gid}', { ...input, fromRow });
    let detail = await read();
    while (detail.nextRow !== null) {
      const page = await read(detail.nextRow);
      // If `run` has changed, the workflow has continued as new and replaced its rows: start over.
      detail = page.run === detail.run ? withPage(detail, page) : await read();
    }
    const repairs = await cluster.call('GET /v1/transactions/{gid}/repairs', { gid: input.gid });
    return { ...detail, ...repairs };
  },
  show(detail, view) {
    const { gid, type, protocol, createdMs, finishedMs, timeoutMs, forced, data } = detail;
    return [
      view.facts({
        gid: view.colors.bold(gid),
        name: detail.name,
        labels: pairsText(detail.labels, '=', ', '),
        type: `${detail.concurrent ? 'concurrent ' : ''}${type} over ${protocol}`,
        status: waitingText(detail) ?? view.state(detail.shownStatus),
        'pending rollback': detail.pendingRollback?.replace('_', ' '),
        progress: progressText(detail, view),
        ...lineageFacts(detail),
        created: `${timeText(createdMs)}, ${durationText(detail.nowMs - createdMs)} ago`,
        finished: finishedMs && timeText(finishedMs),
        timeout: timeoutMs && durationText(timeoutMs),
        'retry limit': detail.retryLimit,
        trace: detail.traceId,
        failure: detail.failure?.kind,
        reason: detail.rollbackReason,
        'force-stopped by': forced?.by,
        ...remainsFacts(detail),
        headers: pairsText(data?.headers, ': ', '; '),
        'custom data': data?.customData,
        input: data?.inputText,
        result: data?.resultText ?? (data?.result && `${data.result} (base64)`),
        steps: detail.recap.sentence,
        now: detail.explanation.sentence,
      }),
      showTimeline(detail, view),
      showRows(detail, view),
      view.section(
        view.table(detail.repairs, {
          repaired: ({ atMs }) => timeText(atMs),
          action: ({ action, branchId, op, outcome }) =>
            [action, branchId, op, outcome && `as ${outcome}`].filter(Boolean).join(' '),
          by: ({ by }) => by,
          job: ({ jobId }) => jobId,
          reason: ({ reason }) => reason,
        }),
      ),
      detail.redacted && [
        '',
        'Responses and reasons are hidden, because you lack the permission payload:read.',
      ],
      view.next({
        ...suggestedCommands(detail, detail.rows[detail.obstacle?.row ?? -1]?.url),
        'Once it is settled':
          detail.canAcknowledge && `txn acknowledge --reason WHY ${operand(gid)}`,
        ...relatedCommands(detail),
      }),
    ];
  },
});

const explain = command({
  name: 'txn explain',
  summary: 'Explain what a transaction is waiting for, and what would unblock it.',
  example: 'order-7',
  args: { gid: GID },
  prints: ['GET /v1/transactions/{gid}/explanation'],
  run: (input, { cluster }) => cluster.call('GET /v1/transactions/{gid}/explanation', input),
  show(explained, view) {
    const { gid, url, idempotencyKey } = explained;
    const errorKind = explained.obstacle?.errorKind ?? '';
    const isUnknown = errorKind === 'outcome_unknown';
    return [
      view.wrapped(explained.sentence),
      (isUnknown || PERMANENT_ERROR.test(errorKind)) && `The URL is ${url ?? ''}`,
      isUnknown && idempotencyKey !== undefined && `The idempotency key is ${idempotencyKey}`,
      view.next({
        'See the error': ERROR_WITH_TEXT.test(errorKind) && `txn show ${operand(gid)}`,
        ...suggestedCommands(explained, url),
      }),
    ];
  },
});

export const TRANSACTION_COMMANDS = [list, show, explain];
