// The dead letters of one webhook, and the dialog that redelivers or discards them.

import { useState } from 'react';
import { type ResponseOf, useRead } from '../../data/index.ts';
import {
  ActionDialog,
  Button,
  type Column,
  commandLine,
  Difference,
  GidLink,
  QueryState,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useTerms } from '../../words/index.ts';
import { useWords } from './words.ts';

type DeadLetter = ResponseOf<'GET /v1/webhooks/{name}/dead-letters'>['deadLetters'][number];

export const ACTIONS = ['redeliver', 'discard'] as const;

export interface Choice {
  readonly name: string;
  readonly action: (typeof ACTIONS)[number];
  /** Undefined means all. */
  readonly letter?: DeadLetter;
}

export function DeadLetters({
  name,
  onChoose,
}: {
  name: string;
  onChoose: (choice: Choice) => void;
}) {
  const [words, terms] = [useWords(), useTerms()];
  const [from, setFrom] = useState(1);
  const query = useRead('GET /v1/webhooks/{name}/dead-letters', { name, from, limit: 20 });
  const columns: Column<DeadLetter>[] = [
    { header: words.transaction, cell: ({ gid }) => <GidLink gid={gid} /> },
    // A green badge would read as if the event had been delivered.
    { header: words.event, cell: ({ status }) => words.became(terms.status(status)) },
    { header: words.changed, cell: ({ timeMs }) => <Time ms={timeMs} /> },
    {
      header: words.lastFailure,
      cell: ({ failure }) => <UntrustedText text={failure?.reason ?? ''} />,
    },
    {
      header: words.actions,
      align: 'end',
      cell: (letter) =>
        ACTIONS.map((action) => (
          <Button
            key={action}
            small
            variant="quiet"
            permission="txn:operate"
            onPress={() => onChoose({ name, action, letter })}
          >
            {words.one[action]}
          </Button>
        )),
    },
  ];
  return (
    <QueryState query={query}>
      {({ deadLetters, next }) => (
        <>
          <h3>{words.undelivered}</h3>
          <Table
            label={`${words.deadLetters}: ${name}`}
            rows={deadLetters}
            rowKey={({ number }) => number}
            columns={columns}
          />
          <div className="row">
            {from > 1 && <Button onPress={() => setFrom(1)}>{words.first}</Button>}
            {next !== null && <Button onPress={() => setFrom(next)}>{words.next}</Button>}
          </div>
        </>
      )}
    </QueryState>
  );
}

export function SettleDialog({ choice, onClose }: { choice: Choice; onClose: () => void }) {
  const words = useWords();
  const { name, action, letter } = choice;
  return (
    <ActionDialog
      title={(letter ? words.one : words.many)[action]}
      endpoint={`POST /v1/webhooks/{name}/${action}`}
      input={{ name, numbers: letter && [letter.number] }}
      confirmLabel={words.one[action]}
      destructive={action === 'discard'}
      confirmText={action === 'discard' && !letter ? name : undefined}
      onClose={onClose}
      command={(reason) =>
        commandLine(`webhook ${action}`, [name], { numbers: letter?.number, reason })
      }
      pin={({ through }) => ({ through })}
      preview={({ count, left, more }) => (
        <div className="stack">
          <p>{words.effect[action]}</p>
          <Difference
            changes={[
              { name: words.deadLetters, before: String(count + left), after: String(left) },
            ]}
          />
          {more && <p>{words.more}</p>}
        </div>
      )}
    >
      <UntrustedText text={name} />
      {letter && <UntrustedText text={letter.gid} mono />}
    </ActionDialog>
  );
}
