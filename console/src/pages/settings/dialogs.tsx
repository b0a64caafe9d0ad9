// The dialogs that change settings. Each change is bound to the version of its preview.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  Checkbox,
  commandLine,
  Difference,
  Facts,
  Segments,
  ServerText,
  TextField,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat, useLanguage } from '../../words/index.ts';
import { DESCRIPTIONS_ZH } from './descriptions-zh.ts';
import { useWords } from './words.ts';
export type Setting = ResponseOf<'GET /v1/settings'>['settings'][number];
type Changed = ResponseOf<'POST /v1/settings'>;

const textOf = (value: Setting['value']) => (value === '' ? '""' : String(value));

/** The name of a setting says its unit. */
export function Value({ name, value }: Pick<Setting, 'name' | 'value'>) {
  const format = useFormat();
  const isLarge = typeof value === 'number' && value >= 1_000;
  return (
    <span>
      <UntrustedText text={textOf(value)} mono />
      {isLarge && /Ms(Max|Min)?$/.test(name) && (
        <span className="muted"> ({format.duration(value)})</span>
      )}
      {isLarge && /Bytes(Max|Min)?$/.test(name) && (
        <span className="muted"> ({format.bytes(value)})</span>
      )}
    </span>
  );
}

export function Description({ name, description }: Setting) {
  const translation = useLanguage() === 'zh' ? DESCRIPTIONS_ZH[name] : undefined;
  return translation === undefined ? (
    <ServerText text={description} />
  ) : (
    <span className="untrusted">{translation}</span>
  );
}

export function Changes({ changes }: Pick<Changed, 'changes'>) {
  const { notSet, onThisNode } = useWords();
  const side = (value: Setting['value'] | null, nodeValue: Setting['value'] | undefined) => {
    if (value !== null) return textOf(value);
    return nodeValue === undefined ? notSet : onThisNode(textOf(nodeValue));
  };
  return (
    <Difference
      changes={changes.map(({ name, before, after, nodeValue }) => ({
        name,
        before: side(before, nodeValue),
        after: side(after, nodeValue),
      }))}
    />
  );
}

function usePreview() {
  const words = useWords();
  return {
    preview: ({ changes }: Changed) => <Changes changes={changes} />,
    pin: ({ version }: Changed) => ({ basedOn: version }),
    blocked: ({ changes }: Changed) => (changes.length === 0 ? words.unchanged : undefined),
  };
}

export function EditDialog({
  setting,
  onClose,
}: {
  readonly setting: Setting;
  readonly onClose: () => void;
}) {
  const words = useWords();
  const preview = usePreview();
  const { name } = setting;
  const [edit, setEdit] = useState<string>();
  const [isUnset, setUnset] = useState(false);
  const text = edit ?? String(setting.value);
  const field = { label: words.value, value: text, onChange: setEdit };
  return (
    <ActionDialog
      title={words.editTitle}
      endpoint="POST /v1/settings"
      input={
        edit === undefined && !isUnset ? undefined : { values: { [name]: isUnset ? null : text } }
      }
      confirmLabel={words.apply}
      onClose={onClose}
      {...preview}
      command={(reason) =>
        isUnset
          ? commandLine('config unset', [name], { reason })
          : commandLine('config set', [`${name}=${text}`], { reason })
      }
    >
      <strong className="mono">{name}</strong>
      <Facts
        items={[
          [words.present, <Value key="value" name={name} value={setting.value} />],
          [words.default, <Value key="default" name={name} value={setting.default} />],
        ]}
      />
      <p className="muted">
        <Description {...setting} />
      </p>
      {setting.source === 'cluster' && (
        <Checkbox isSelected={isUnset} onChange={setUnset}>
          {words.unset}
        </Checkbox>
      )}
      {!isUnset &&
        (typeof setting.value === 'boolean' ? (
          <Segments
            {...field}
            options={['true', 'false'].map((value) => ({ value, label: value }))}
          />
        ) : (
          <TextField {...field} mono autoFocus />
        ))}
    </ActionDialog>
  );
}

export function RollbackDialog({
  version,
  onClose,
}: {
  readonly version: number;
  readonly onClose: () => void;
}) {
  const words = useWords();
  const preview = usePreview();
  return (
    <ActionDialog
      title={words.rollBackTo(version)}
      endpoint="POST /v1/settings/rollback"
      input={{ version }}
      confirmLabel={words.rollBack}
      onClose={onClose}
      {...preview}
      command={(reason) => commandLine('config rollback', [version], { reason })}
    >
      <p>{words.rollBackEffect}</p>
    </ActionDialog>
  );
}
