// The timeline for people who answer a customer: one sentence, and one entry for each step.

import { useMutation } from '@tanstack/react-query';
import { Eye, EyeOff } from 'lucide-react';
import { useState } from 'react';
import { call } from '../../data/index.ts';
import { Badge, Button, Card, Duration, ErrorNotice, Time, UntrustedText } from '../../ui/index.ts';
import { useLanguage } from '../../words/index.ts';
import { BADGES } from './badges.ts';
import type { Detail, Row } from './model.ts';
import { useRecapWords } from './recap-words.ts';
import { withAllRows } from './row-pages.ts';
import { useWords } from './words.ts';

const STEPS_AT_FIRST = 8;

type Step = NonNullable<Row['step']>;

export function Recap({ detail }: { detail: Detail }) {
  const [words, { audited }] = [useRecapWords(), useWords()];
  const [length, setLength] = useState(STEPS_AT_FIRST);
  // Each read is audited, so it is never refetched automatically, and never cached.
  const { data, error, isPending, mutate, reset } = useMutation({
    mutationFn: () =>
      withAllRows((fromRow) =>
        call('GET /v1/transactions/{gid}', { gid: detail.gid, payloads: true, fromRow }),
      ),
    gcTime: 0,
  });
  const isRevealed = data !== undefined || isPending;
  const revealed = data?.run === detail.run ? data?.rows : undefined;
  const rows = detail.rows.filter(({ step }) => step !== undefined);
  const reveal = detail.type === 'workflow' && rows.length > 0 && (
    <Button
      small
      icon={isRevealed ? EyeOff : Eye}
      permission="payload:read"
      onPress={() => (isRevealed ? reset() : mutate())}
    >
      {isRevealed ? words.hide : words.reveal}
    </Button>
  );
  return (
    <Card title={words.title} actions={reveal}>
      <div className="stack">
        <p className="one-recap">
          <Sentence detail={detail} />
        </p>
        {error !== null && <ErrorNotice error={error} />}
        <ol className="one-story" aria-label={words.title}>
          {rows.slice(0, length).map(({ row, step }) => {
            const known = revealed?.[row]?.step;
            // The page has moved on if the step has ended since its result was read.
            const result = known?.endedMs === step?.endedMs ? known?.result : undefined;
            return step && <Entry key={row} step={step} result={result ?? step.result} />;
          })}
        </ol>
        {rows.length > length && (
          <div>
            <Button small onPress={() => setLength(5 * length)}>
              {words.more(rows.length - length)}
            </Button>
          </div>
        )}
        {isRevealed && <p className="small muted">{audited}</p>}
      </div>
    </Card>
  );
}

/** The nodes write only English, so the other language is made of the same groups. */
function Sentence({ detail: { recap, outcome, restartedAs } }: { detail: Detail }) {
  const words = useRecapWords();
  if (useLanguage() === 'en') return <UntrustedText text={recap.sentence} />;
  const clauses = recap.groups.map(
    ({ kind, count, names }) =>
      `${words.groups[kind]}：${names.join('、')}${count > names.length ? ` … (${count})` : ''}`,
  );
  const conclusion =
    restartedAs === undefined ? outcome && words.outcomes[outcome] : words.restartedAs(restartedAs);
  return <UntrustedText text={[...clauses, conclusion].filter(Boolean).join('；')} />;
}

function Entry({ step, result }: { step: Step; result: string | null }) {
  const { name, state, startedMs, endedMs, attemptCount, undoneMs } = step;
  const [words, { states, took }] = [useRecapWords(), useWords()];
  return (
    <li data-tone={BADGES[state].tone}>
      <div className="row">
        <strong>
          <UntrustedText mono text={name} />
        </strong>
        <Badge {...BADGES[state]}>{states[state]}</Badge>
        <span className="row small muted">
          {startedMs !== null && <Time ms={startedMs} absolute />}
          {startedMs !== null && endedMs !== null && (
            <span>
              {took} <Duration ms={endedMs - startedMs} />
            </span>
          )}
          {attemptCount > 0 && <span>{words.attempts(attemptCount)}</span>}
          {undoneMs !== undefined && (
            <span>
              {words.undone} <Time ms={undoneMs} absolute />
            </span>
          )}
        </span>
      </div>
      {result !== null && (
        <div className="small">
          <UntrustedText mono text={result} />
        </div>
      )}
    </li>
  );
}
