// The rules that pause transactions, and the resumes that are still draining.

import { CirclePause, Pause, Play } from 'lucide-react';
import { useState } from 'react';
import { href, useRead } from '../../data/index.ts';
import {
  Badge,
  Button,
  Card,
  type Column,
  Empty,
  Link,
  Page,
  QueryState,
  Status,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { PauseRuleDialog, ResumeRuleDialog, type Rule } from './dialogs.tsx';
import { useWords } from './words.ts';

type Choice =
  | { readonly action: 'pause'; readonly rule?: Rule }
  | { readonly action: 'resume'; readonly rule: Rule };

export default function PausesPage() {
  const words = useWords();
  const query = useRead('GET /v1/pauses', {}, { everyMs: 2_000 });
  const [choice, setChoice] = useState<Choice>();
  const columns = useColumns(setChoice);
  const close = (): void => setChoice(undefined);
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={
        <Button
          variant="primary"
          icon={Pause}
          permission="txn:operate"
          onPress={() => setChoice({ action: 'pause' })}
        >
          {words.pauseTitle}
        </Button>
      }
    >
      <QueryState query={query}>
        {({ pauses }) => (
          <Card flush>
            <Table
              label={words.title}
              rows={pauses}
              rowKey={({ kind, value }) => `${kind} ${value}`}
              columns={columns}
              empty={
                <Empty icon={CirclePause} title={words.none}>
                  {words.noneHint}
                </Empty>
              }
            />
          </Card>
        )}
      </QueryState>
      {choice?.action === 'pause' && <PauseRuleDialog selection={choice.rule} onClose={close} />}
      {choice?.action === 'resume' && <ResumeRuleDialog selection={choice.rule} onClose={close} />}
    </Page>
  );
}

function addressOf({ kind, value }: Rule): string {
  if (kind === 'gid') return href('/transaction', { gid: value });
  return href('/transactions', kind === 'name' ? { name: value } : { labels: value });
}

function useColumns(onChoose: (choice: Choice) => void): readonly Column<Rule>[] {
  const [words, format] = [useWords(), useFormat()];
  const button = (action: Choice['action'], rule: Rule, text: string) => (
    <Button small permission="txn:operate" onPress={() => onChoose({ action, rule })}>
      {text}
    </Button>
  );
  return [
    {
      header: words.rule,
      cell: (rule) => (
        <>
          <span className="muted">{words.kinds[rule.kind]}</span>{' '}
          <Link href={addressOf(rule)}>
            <UntrustedText mono text={rule.value} />
          </Link>
        </>
      ),
    },
    {
      header: words.state,
      cell: ({ ratePerSecond }) =>
        ratePerSecond === null ? (
          <Status value="paused" />
        ) : (
          <Badge tone="info" icon={Play}>
            {words.resuming(format.number(ratePerSecond))}
          </Badge>
        ),
    },
    { header: words.waiting, align: 'end', cell: ({ waiting }) => format.number(waiting) },
    { header: words.since, cell: ({ sinceMs }) => <Time ms={sinceMs} /> },
    { header: words.by, cell: ({ by }) => <UntrustedText text={by} /> },
    { header: words.reason, cell: ({ reason }) => <UntrustedText text={reason || '–'} /> },
    {
      header: words.actions,
      align: 'end',
      cell: (rule) => (
        <div className="row">
          {rule.ratePerSecond !== null && button('pause', rule, words.pauseAgain)}
          {button('resume', rule, rule.ratePerSecond === null ? words.resume : words.changeRate)}
        </div>
      ),
    },
  ];
}
