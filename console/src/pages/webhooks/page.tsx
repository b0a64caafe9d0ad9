// The webhooks, with their backlogs and their dead letters.

import { Webhook } from 'lucide-react';
import { useState } from 'react';
import { useNow, useRead } from '../../data/index.ts';
import {
  Button,
  Card,
  Empty,
  Facts,
  Notice,
  Page,
  QueryState,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { ACTIONS, type Choice, DeadLetters, SettleDialog } from './dead-letters.tsx';
import { EditDialog, filterText, PauseDialog, type WebhookView } from './dialogs.tsx';
import { useWords } from './words.ts';

export default function WebhooksPage() {
  const words = useWords();
  const query = useRead('GET /v1/webhooks', {});
  const [choice, setChoice] = useState<Choice>();
  return (
    <Page title={words.title} description={words.description}>
      <QueryState query={query}>
        {({ webhooks }) => (
          <div className="stack">
            {webhooks.length === 0 && (
              <Card>
                <Empty title={words.none} icon={Webhook}>
                  {words.noneHint}
                </Empty>
              </Card>
            )}
            {webhooks.map((hook) => (
              <WebhookCard key={hook.name} hook={hook} onChoose={setChoice} />
            ))}
          </div>
        )}
      </QueryState>
      {choice && <SettleDialog choice={choice} onClose={() => setChoice(undefined)} />}
    </Page>
  );
}

interface CardProps {
  readonly hook: WebhookView;
  readonly onChoose: (choice: Choice) => void;
}

/** Whether delivery waits for the time that the receiver has named by Retry-After. */
function useIsHeld({ paused, notBeforeMs }: WebhookView): boolean {
  return (notBeforeMs ?? 0) > useNow() && paused === null;
}

function Actions({ hook, onChoose }: CardProps) {
  const words = useWords();
  // A dialog keeps the hook as it was, so that it does not turn from pausing to resuming.
  const [open, setOpen] = useState<{ action: 'pause' | 'resume' | 'edit'; hook: WebhookView }>();
  const close = (): void => setOpen(undefined);
  const toggle = hook.paused ? 'resume' : 'pause';
  const isHeld = useIsHeld(hook);
  const { name } = hook;
  return (
    <>
      {hook.deadLetters > 0 &&
        ACTIONS.map((action) => (
          <Button
            key={action}
            small
            permission="txn:operate"
            onPress={() => onChoose({ name, action })}
          >
            {words.many[action]}
          </Button>
        ))}
      {isHeld && (
        <Button small permission="txn:operate" onPress={() => setOpen({ action: 'resume', hook })}>
          {words.sendNow}
        </Button>
      )}
      <Button small permission="txn:operate" onPress={() => setOpen({ action: toggle, hook })}>
        {words[toggle]}
      </Button>
      <Button small permission="security:admin" onPress={() => setOpen({ action: 'edit', hook })}>
        {words.edit}
      </Button>
      {open?.action === 'edit' && <EditDialog hook={open.hook} onClose={close} />}
      {open && open.action !== 'edit' && (
        <PauseDialog hook={open.hook} action={open.action} onClose={close} />
      )}
    </>
  );
}

function WebhookCard({ hook, onChoose }: CardProps) {
  const [words, format] = [useWords(), useFormat()];
  const { name, oldestMs, lastFailure, paused } = hook;
  const isHeld = useIsHeld(hook);
  return (
    <Card
      title={<UntrustedText text={name} />}
      actions={<Actions hook={hook} onChoose={onChoose} />}
    >
      <div className="stack">
        {paused && (
          <Notice tone="warn" title={paused.gone ? words.gone : words.paused}>
            <Time ms={paused.sinceMs} />
          </Notice>
        )}
        {isHeld && (
          <Notice tone="warn" title={words.held}>
            {words.nextAttempt} <Time ms={hook.notBeforeMs} absolute /> ·{' '}
            <Time ms={hook.notBeforeMs} />
          </Notice>
        )}
        {!paused && !isHeld && hook.failing && hook.waiting > 0 && (
          <Notice tone="warn" title={words.failing} />
        )}
        {hook.dropped > 0 && (
          <Notice tone="bad" title={words.dropped(format.number(hook.dropped))}>
            {words.lastDropped} <Time ms={hook.lastDroppedMs} />
          </Notice>
        )}
        <Facts
          items={[
            [words.url, <UntrustedText key="url" text={hook.url} mono />],
            [words.events, <UntrustedText key="events" text={filterText(hook) || words.all} />],
            [words.waiting, `${format.number(hook.waiting)} / ${format.number(hook.eventsMax)}`],
            oldestMs !== null && [words.oldest, <Time key="oldest" ms={oldestMs} />],
            [words.delivered, format.number(hook.delivered)],
            [words.deadLetters, format.number(hook.deadLetters)],
            lastFailure && [
              words.lastFailure,
              <span key="failure">
                <UntrustedText text={lastFailure.reason} /> · <Time ms={lastFailure.atMs} />
              </span>,
            ],
          ]}
        />
        {hook.deadLetters > 0 && <DeadLetters name={name} onChoose={onChoose} />}
      </div>
    </Card>
  );
}
