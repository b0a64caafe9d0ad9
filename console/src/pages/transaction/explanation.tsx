// What a transaction waits for, in one sentence, and the facts about it.

import { Hourglass } from 'lucide-react';
import { useState } from 'react';
import { href } from '../../data/index.ts';
import {
  Badge,
  Duration,
  ErrorKind,
  GidLink,
  Link,
  ServerText,
  Status,
  TargetLink,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat, useLanguage, useTerms } from '../../words/index.ts';
import { type Release, ReleaseButton, ReleaseDialog } from '../keys/release.tsx';
import { StatusBadge } from '../transactions/status-badge.tsx';
import { Committed, Lineage, StuckChildren } from './lineage.tsx';
import { awaitedSignals, type Detail, isTypedWorkflow, stuckChildren } from './model.ts';
import { useWords } from './words.ts';

const CAUSES: Readonly<Record<Detail['explanation']['cause'], string>> = {
  finished: '已结束，不再等待任何调用。',
  running: '正常执行中，无需处理。',
  client: '正在等待客户端的下一步操作。',
  delay: '正在等待预定的时间，无需处理。',
  schedule: '正在定时任务的队列中等待，之前的运行结束后即可开始。',
  concurrency_key: '正在等待并发键，之前使用该键的事务结束后即可继续。',
  failing: '因调用未成功而受阻。',
  not_called: '的调用已到期，但尚未发出。',
  parked: '已被搁置，重试后才会继续。',
  paused: '因目标服务或该事务被暂停而等待，恢复后即可继续。',
  circuit_open: '因目标服务熔断而等待，服务恢复应答后即可继续。',
  quarantine: '因集群处于隔离状态而等待，解除隔离后即可继续。',
  provider: '正在等待支付服务商的最终结果，无需处理。',
};

/** The nodes explain only in English, so this is made of the same fields. */
function Chinese({ detail }: { detail: Detail }) {
  const { type, obstacle, explanation, forced, nowMs } = detail;
  const { cause, untilMs } = explanation;
  const terms = useTerms();
  const format = useFormat();
  const situation = stuckChildren(detail).length > 0 ? '正在等待受阻的子工作流。' : CAUSES[cause];
  const sentences = [
    `该 ${type} 事务（${terms.status(detail.shownStatus)}）${forced === null ? situation : '已被强制终止，不会再调用或补偿任何分支。'}`,
  ];
  if (obstacle !== null && obstacle.row !== null) {
    const { branchId, stepName, op, target, attemptCount, errorKind } = obstacle;
    const step = stepName === null ? `分支 ${branchId ?? ''}` : `步骤 ${stepName}`;
    const call = op === 'resume' ? '程序的回调' : `${step} 的 ${op ?? ''} 调用`;
    sentences.push(`它在等待${call}（${target ?? ''}）。`);
    if (cause === 'failing')
      sentences.push(
        `第 ${attemptCount} 次尝试的结果：${terms.errorKind(errorKind)}。`,
        terms.advice(errorKind),
      );
  }
  const signals = awaitedSignals(detail);
  if (signals.length > 0) sentences.push(`它在等待信号 ${signals.join('、')}。`);
  if (untilMs !== null && untilMs > nowMs)
    sentences.push(`系统将在 ${format.duration(untilMs - nowMs)}后再次处理。`);
  return <UntrustedText text={sentences.join('')} />;
}

function toneOf(detail: Detail) {
  const { status, obstacle, forced } = detail;
  if (forced !== null) return 'forced';
  if (obstacle !== null || stuckChildren(detail).length > 0) return 'warn';
  if (status === 'failed')
    return detail.outcome === 'none' || detail.restartedAs !== undefined ? 'neutral' : 'bad';
  return status === 'succeed' ? 'good' : 'info';
}

export function Explanation({ detail }: { detail: Detail }) {
  const { obstacle, explanation, rollbackReason } = detail;
  const words = useWords();
  const answer = detail.rows[obstacle?.row ?? -1]?.attempts.at(-1)?.answer;
  const isEnglish = useLanguage() === 'en';
  return (
    <section
      className="one-explanation stack"
      data-tone={toneOf(detail)}
      aria-label={words.explanation}
    >
      <Badges detail={detail} />
      <p className="one-sentence">
        {isEnglish ? <ServerText text={explanation.sentence} /> : <Chinese detail={detail} />}
      </p>
      {!isEnglish && (
        <p className="small muted">
          <ServerText text={explanation.sentence} />
        </p>
      )}
      {answer && (
        <p>
          <span className="muted">{words.lastAnswer}</span> <UntrustedText mono text={answer} />
        </p>
      )}
      {detail.traceId !== undefined && (
        <p>
          <span className="muted">{words.traceId}</span>{' '}
          <UntrustedText mono text={detail.traceId} />
        </p>
      )}
      {rollbackReason !== null && (
        <p>
          <span className="muted">{words.rollbackReason}</span>{' '}
          <UntrustedText text={rollbackReason} />
        </p>
      )}
      <Remains detail={detail} />
      <StuckChildren detail={detail} />
      <Committed detail={detail} />
      <ConcurrencyKey detail={detail} />
      <Lineage detail={detail} />
      <Figures detail={detail} />
    </section>
  );
}

function ConcurrencyKey({
  detail: { gid, concurrencyKey, keyHolder, finishedMs },
}: {
  detail: Detail;
}) {
  const [release, setRelease] = useState<Release>();
  const words = useWords();
  if (concurrencyKey === undefined) return null;
  return (
    <p>
      <span className="muted">{words.concurrencyKey}</span>{' '}
      <UntrustedText mono text={concurrencyKey} />
      {keyHolder !== undefined && keyHolder !== gid && (
        <>
          {' '}
          <span className="muted">{words.heldBy}</span> <GidLink gid={keyHolder} />
        </>
      )}{' '}
      {keyHolder === gid && finishedMs !== null && (
        <ReleaseButton onPress={() => setRelease({ key: concurrencyKey, holder: gid })} />
      )}
      {release && <ReleaseDialog release={release} onClose={() => setRelease(undefined)} />}
    </p>
  );
}

/** The steps that were not undone, and the signals that were not taken or were rejected. */
function Remains({ detail }: { detail: Detail }) {
  const words = useWords();
  const steps = detail.effects?.map(
    ({ gid, step, stepName = step, state }) =>
      `${gid === detail.gid ? '' : `${gid} `}${stepName}${state === 'done' ? '' : ` (${words.inDoubt})`}`,
  );
  const signals = (isRejected: boolean) =>
    detail.untakenSignals?.flatMap(({ name, count, rejected }) => {
      const shown = isRejected ? rejected : count - rejected;
      return shown === 0 ? [] : [`${name} (${shown})`];
    });
  return (
    [
      [words.notUndone, steps],
      [words.untakenSignals, signals(false)],
      [words.rejectedSignals, signals(true)],
    ] as const
  ).map(
    ([label, items = []]) =>
      items.length > 0 && (
        <p key={label}>
          <strong>{label}</strong> <UntrustedText mono text={items.join(', ')} />
        </p>
      ),
  );
}

function Badges({ detail }: { detail: Detail }) {
  const { obstacle } = detail;
  const words = useWords();
  return (
    <div className="row">
      {(obstacle === null || detail.activity !== 'running') && <StatusBadge of={detail} />}
      {detail.pendingRollback !== undefined && (
        <Badge tone="warn" icon={Hourglass}>
          {words.pendingRollback[detail.pendingRollback]}
        </Badge>
      )}
      {detail.waitingOn !== undefined && (
        <span className="muted">{words.waitingOn[detail.waitingOn]}</span>
      )}
      {obstacle !== null && (
        <>
          <Status value={obstacle.hold ?? 'stuck'} />
          <ErrorKind kind={obstacle.errorKind} />
          <TargetLink target={obstacle.target} />
          <span className="one-others">
            <Link
              href={href('/transactions', {
                target: obstacle.target ?? undefined,
                errorKind: obstacle.errorKind,
              })}
            >
              {words.others}
            </Link>
          </span>
        </>
      )}
    </div>
  );
}

function Figures({ detail }: { detail: Detail }) {
  const words = useWords();
  const { createdMs, finishedMs } = detail;
  const figures = {
    [words.type]: `${detail.type} · ${detail.protocol}${detail.concurrent ? ` · ${words.concurrent}` : ''}`,
    [words.created]: <Time ms={createdMs} absolute />,
    [finishedMs === null ? words.updated : words.finished]: (
      <Time ms={finishedMs ?? detail.updatedMs} />
    ),
    [words.duration]: <Duration ms={(finishedMs ?? detail.nowMs) - createdMs} />,
    [words.timeout]: <Duration ms={detail.timeoutMs} />,
    // Each step of a typed workflow has its own settings, which only the worker knows.
    ...(!isTypedWorkflow(detail) && {
      [words.requestTimeout]: <Duration ms={detail.requestTimeoutMs} />,
      [words.retryInterval]: <Duration ms={detail.retryIntervalMs} />,
      [words.retryLimit]: detail.retryLimit ?? '–',
    }),
  };
  return (
    <dl className="one-figures">
      {Object.entries(figures).map(([label, value]) => (
        <div key={label}>
          <dt className="small muted">{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
