// The controls that change the filter.

import { SlidersHorizontal } from 'lucide-react';
import { useState } from 'react';
import { useDenial, useNow, useParams } from '../../data/index.ts';
import {
  Button,
  Checkbox,
  Modal,
  NumberField,
  Select,
  TextField,
  TimeField,
  visible,
} from '../../ui/index.ts';
import { useFormat, useTerms } from '../../words/index.ts';
import {
  FAILURE_KINDS,
  type Filter,
  isLabel,
  labelsIn,
  STATUSES,
  TYPES,
  UNFINISHED,
} from './filter.ts';
import { Views } from './views.tsx';
import { useWords } from './words.ts';

const ANY = 'any';
const EXAMPLES = {
  target: 'http://bank:8081',
  path: '/payments',
  errorKind: 'http_503, timeout, parked …',
};
const SPANS_MS = [300_000, 3_600_000, 86_400_000];

export function Filters({ filter }: { filter: Filter }) {
  const words = useWords();
  const terms = useTerms();
  const [, setParams] = useParams();
  const [hasMore, setHasMore] = useState(false);
  const status = filter.statuses?.join(',') ?? ANY;
  const statuses = [
    { value: ANY, label: words.anyStatus },
    { value: UNFINISHED.join(','), label: words.unfinished },
    ...STATUSES.map((value) => ({ value, label: terms.status(value) })),
  ];
  if (!statuses.some(({ value }) => value === status))
    statuses.push({ value: status, label: words.several });
  const choose = (field: keyof Filter) => (value: string) =>
    setParams({ [field]: value === ANY ? undefined : value });
  return (
    <div className="txn-filters">
      <TextField
        hideLabel
        type="search"
        label={words.search}
        placeholder={words.search}
        value={filter.gidPrefix ?? ''}
        onChange={(text) => setParams({ gidPrefix: typedPrefix(text, filter) }, { replace: true })}
      />
      <Select
        hideLabel
        label={words.fields.statuses}
        value={status}
        options={statuses}
        onChange={choose('statuses')}
      />
      <Select
        hideLabel
        label={words.fields.type}
        value={filter.type ?? ANY}
        options={[
          { value: ANY, label: words.anyType },
          ...TYPES.map((value) => ({ value, label: value })),
        ]}
        onChange={choose('type')}
      />
      <Checkbox
        isSelected={filter.stuck === true}
        onChange={(stuck) => setParams({ stuck: stuck || undefined })}
      >
        {words.onlyStuck}
      </Checkbox>
      <Button icon={SlidersHorizontal} onPress={() => setHasMore(true)}>
        {words.more}
      </Button>
      <Views />
      {hasMore && <MoreFilters filter={filter} onClose={() => setHasMore(false)} />}
    </div>
  );
}

/** A pasted gid loses the spaces around it. A typed space stays, because a gid can have one. */
function typedPrefix(text: string, { gidPrefix = '' }: Filter): string {
  const isOneKey = text.length <= gidPrefix.length + 1 && gidPrefix !== '';
  return isOneKey && (text.startsWith(gidPrefix) || gidPrefix.startsWith(text))
    ? text
    : text.trim();
}

function Spans({ change }: { change: (patch: Filter) => void }) {
  const words = useWords();
  const format = useFormat();
  const nowMs = useNow();
  return (
    <div className="row">
      {SPANS_MS.map((ms) => (
        <Button
          key={ms}
          small
          onPress={() => change({ createdFromMs: Math.floor(nowMs - ms), createdToMs: undefined })}
        >
          {words.last(format.duration(ms))}
        </Button>
      ))}
    </div>
  );
}

function OutcomeFilter({ draft, change }: { draft: Filter; change: (patch: Filter) => void }) {
  const words = useWords();
  return (
    <Checkbox
      isSelected={draft.outcome === 'unknown'}
      onChange={(isOn) =>
        change(isOn ? { outcome: 'unknown', statuses: ['failed'] } : { outcome: undefined })
      }
    >
      {words.onlyNotUndone}
    </Checkbox>
  );
}

function FailureFilter({ draft, change }: { draft: Filter; change: (patch: Filter) => void }) {
  const words = useWords();
  const maySearch = useDenial('payload:read') === undefined;
  return (
    <>
      <Select
        label={words.fields.failureKind}
        value={draft.failureKind ?? ANY}
        options={[
          { value: ANY, label: words.anyFailure },
          ...FAILURE_KINDS.map((value) => ({ value, label: words.failureKinds[value] })),
        ]}
        onChange={(value) => change({ failureKind: FAILURE_KINDS.find((kind) => kind === value) })}
      />
      {maySearch && (
        <TextField
          label={words.fields.failureText}
          maxLength={256}
          value={draft.failureText ?? ''}
          onChange={(text) => change({ failureText: text || undefined })}
        />
      )}
    </>
  );
}

function CreationFilter({ draft, change }: { draft: Filter; change: (patch: Filter) => void }) {
  const words = useWords();
  return (
    <>
      {(['createdFromMs', 'createdToMs'] as const).map((field) => (
        <TimeField
          key={field}
          label={words.fields[field]}
          value={draft[field]}
          onChange={(ms) => change({ [field]: ms })}
        />
      ))}
      <Spans change={change} />
    </>
  );
}

function MoreFilters({ filter, onClose }: { filter: Filter; onClose: () => void }) {
  const words = useWords();
  const [, setParams] = useParams();
  const [draft, setDraft] = useState(filter);
  const [labels, setLabels] = useState(filter.labels?.join(', ') ?? '');
  const invalid = labelsIn(labels).find((label) => !isLabel(label));
  const change = (patch: Filter) => setDraft((before) => ({ ...before, ...patch }));
  return (
    <Modal hasOwnButtons title={words.more} onClose={onClose}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          if (invalid !== undefined) return;
          setParams({ ...draft, name: draft.name?.trim(), labels: labelsIn(labels) });
          onClose();
        }}
      >
        <TextField
          autoFocus
          label={words.fields.name}
          value={draft.name ?? ''}
          onChange={(text) => change({ name: text || undefined })}
        />
        <TextField
          mono
          label={words.fields.labels}
          description={words.labelsHint}
          error={invalid && words.invalidLabel(visible(invalid))}
          placeholder="region=eu, vip"
          value={labels}
          onChange={setLabels}
        />
        <OutcomeFilter draft={draft} change={change} />
        <FailureFilter draft={draft} change={change} />
        {(['target', 'path', 'errorKind'] as const).map((field) => (
          <TextField
            key={field}
            mono
            label={words.fields[field]}
            placeholder={EXAMPLES[field]}
            value={draft[field] ?? ''}
            onChange={(text) => change({ [field]: text || undefined })}
          />
        ))}
        <NumberField
          label={words.fields.attemptsMin}
          min={1}
          value={draft.attemptsMin ?? null}
          onChange={(count) => change({ attemptsMin: count ?? undefined })}
        />
        <CreationFilter draft={draft} change={change} />
        <div className="modal-buttons">
          <Button onPress={onClose}>{words.cancel}</Button>
          <Button type="submit" variant="primary">
            {words.apply}
          </Button>
        </div>
      </form>
    </Modal>
  );
}
