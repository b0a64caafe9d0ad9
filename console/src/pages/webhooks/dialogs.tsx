// The dialogs that pause, resume and edit a webhook.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  Checkbox,
  commandLine,
  Difference,
  Notice,
  NumberField,
  TextField,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat, useTerms } from '../../words/index.ts';
import { useWords } from './words.ts';

export type WebhookView = ResponseOf<'GET /v1/webhooks'>['webhooks'][number];

interface Props {
  readonly hook: WebhookView;
  readonly onClose: () => void;
}

const STATUSES = ['prepared', 'submitted', 'aborting', 'succeed', 'failed'] as const;
const TYPES = ['saga', 'tcc', 'xa', 'msg', 'workflow'] as const;
const LIMITS = { attemptsMax: 20, inflightMax: 512, eventsMax: 10_000_000 } as const;
const LIMIT_NAMES = ['attemptsMax', 'inflightMax', 'eventsMax'] as const;

export function filterText({ statuses, types, gidPrefix }: WebhookView): string {
  return [statuses?.join(', '), types?.join(', '), gidPrefix && `${gidPrefix}*`]
    .filter(Boolean)
    .join(' · ');
}

export function PauseDialog({
  hook,
  action,
  onClose,
}: Props & { readonly action: 'pause' | 'resume' }) {
  const [words, format] = [useWords(), useFormat()];
  return (
    <ActionDialog
      title={words[action]}
      endpoint={`POST /v1/webhooks/{name}/${action}`}
      input={{ name: hook.name }}
      confirmLabel={words[action]}
      onClose={onClose}
      command={(reason) => commandLine(`webhook ${action}`, [hook.name], { reason })}
      preview={({ webhook }) => (
        <p>
          {action === 'pause'
            ? words.pauseEffect(format.number(webhook.eventsMax))
            : words.resumeEffect(format.number(webhook.waiting))}
        </p>
      )}
    >
      <UntrustedText text={hook.name} />
    </ActionDialog>
  );
}

/** Null means all. */
function Choices<T extends string>(props: {
  label: string;
  all: readonly T[];
  chosen: readonly T[] | null;
  nameOf: (one: T) => string;
  onChange: (chosen: T[] | null) => void;
}) {
  const { label, all, nameOf, onChange } = props;
  const chosen = props.chosen ?? all;
  const toggle = (toggled: T): void => {
    const next = all.filter((one) => chosen.includes(one) !== (one === toggled));
    onChange(next.length === all.length ? null : next);
  };
  return (
    <fieldset className="row" aria-label={label}>
      {all.map((one) => (
        <Checkbox key={one} isSelected={chosen.includes(one)} onChange={() => toggle(one)}>
          {nameOf(one)}
        </Checkbox>
      ))}
    </fieldset>
  );
}

/** Only what was touched is sent, so that it undoes nobody else's change. */
interface Changes extends Partial<Record<keyof typeof LIMITS, number>> {
  readonly url?: string;
  readonly statuses?: (typeof STATUSES)[number][] | null;
  readonly types?: (typeof TYPES)[number][] | null;
  readonly gidPrefix?: string | null;
}

function editCommand(name: string, changes: Changes, reason: string): string {
  const { url, statuses, types, gidPrefix } = changes;
  return commandLine('webhook edit', [name], {
    url,
    status: statuses === null ? 'all' : statuses?.join(),
    type: types === null ? 'all' : types?.join(),
    'gid-prefix': gidPrefix,
    'all-gids': gidPrefix === null,
    attempts: changes.attemptsMax,
    concurrency: changes.inflightMax,
    capacity: changes.eventsMax,
    reason,
  });
}

function EditPreview({
  before,
  typedUrl,
  response: { webhook: after, hiddenUrlPart },
}: {
  before: WebhookView;
  typedUrl: string | undefined;
  response: ResponseOf<'POST /v1/webhooks/{name}'>;
}) {
  const words = useWords();
  const change = (name: string, of: (hook: WebhookView) => string) => ({
    name,
    before: of(before),
    after: of(after),
  });
  const hadHiddenPart = hiddenUrlPart === 'replaced' || hiddenUrlPart === 'removed';
  const changes = [
    {
      name: words.url,
      before: hadHiddenPart ? `${before.url} ${words.hidden}` : before.url,
      after: (hiddenUrlPart && typedUrl) ?? after.url,
    },
    change(words.events, (hook) => filterText(hook) || words.all),
    ...LIMIT_NAMES.map((limit) => change(words.limits[limit], (hook) => String(hook[limit]))),
  ];
  return (
    <>
      {hadHiddenPart && <Notice tone="warn">{words.hiddenPart[hiddenUrlPart]}</Notice>}
      <Difference changes={changes} />
    </>
  );
}

export function EditDialog({ hook, onClose }: Props) {
  const [words, terms] = [useWords(), useTerms()];
  const [changes, setChanges] = useState<Changes>({});
  const change = (more: Changes): void => setChanges({ ...changes, ...more });
  const { statuses = hook.statuses, types = hook.types, gidPrefix = hook.gidPrefix } = changes;
  const isComplete =
    Object.values(changes).some((value) => value !== undefined) &&
    statuses?.length !== 0 &&
    types?.length !== 0;
  return (
    <ActionDialog
      title={words.editTitle}
      endpoint="POST /v1/webhooks/{name}"
      input={isComplete ? { name: hook.name, ...changes } : undefined}
      confirmLabel={words.save}
      onClose={onClose}
      command={(reason) => editCommand(hook.name, changes, reason)}
      preview={(response) => (
        <EditPreview before={hook} typedUrl={changes.url} response={response} />
      )}
    >
      <TextField
        label={words.newUrl}
        description={words.newUrlHint}
        placeholder={hook.url}
        mono
        value={changes.url ?? ''}
        onChange={(url) => change({ url: url.trim() || undefined })}
      />
      <Choices
        label={words.statuses}
        all={STATUSES}
        chosen={statuses}
        nameOf={terms.status}
        onChange={(chosen) => change({ statuses: chosen })}
      />
      <Choices
        label={words.types}
        all={TYPES}
        chosen={types}
        nameOf={(type) => type}
        onChange={(chosen) => change({ types: chosen })}
      />
      <TextField
        label={words.gidPrefix}
        mono
        value={gidPrefix ?? ''}
        onChange={(text) => change({ gidPrefix: text || null })}
      />
      {LIMIT_NAMES.map((limit) => (
        <NumberField
          key={limit}
          label={words.limits[limit]}
          placeholder={String(hook[limit])}
          min={1}
          max={LIMITS[limit]}
          value={changes[limit] ?? null}
          onChange={(value) => change({ [limit]: value ?? undefined })}
        />
      ))}
    </ActionDialog>
  );
}
