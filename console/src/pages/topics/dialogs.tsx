// The dialogs that change a topic.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import { ActionDialog, commandLine, Difference, TextField, UntrustedText } from '../../ui/index.ts';
import { useWords } from './words.ts';

export type Subscriber = ResponseOf<'GET /v1/topics/{name}'>['subscribers'][number];

interface Props {
  readonly name: string;
  readonly onClose: () => void;
}

function Effect({
  text,
  response,
}: {
  readonly text: string;
  readonly response: ResponseOf<'DELETE /v1/topics/{name}'>;
}) {
  const words = useWords();
  const change = {
    name: words.subscribers,
    before: String(response.subscribersBefore),
    after: String(response.subscribersAfter),
  };
  return (
    <div className="stack">
      <p>{text}</p>
      <Difference changes={[change]} />
    </div>
  );
}

/** If the name is empty, the dialog asks for one. */
export function SubscribeDialog({ name: given, onClose }: Props) {
  const words = useWords();
  const [typedName, setName] = useState('');
  const [typedUrl, setUrl] = useState('');
  const [name, url] = [given || typedName.trim(), typedUrl.trim()];
  const [remark, setRemark] = useState('');
  return (
    <ActionDialog
      title={words.subscribeTitle}
      endpoint="POST /v1/topics/{name}/subscribe"
      input={name === '' || url === '' ? undefined : { name, url, remark }}
      confirmLabel={words.subscribe}
      onClose={onClose}
      command={(reason) =>
        commandLine('topic subscribe', [name, url], { remark: remark || undefined, reason })
      }
      preview={(response) => <Effect text={words.subscribeEffect} response={response} />}
    >
      {given === '' ? (
        <TextField label={words.topic} value={typedName} onChange={setName} mono autoFocus />
      ) : (
        <UntrustedText text={name} mono />
      )}
      <TextField
        label={words.url}
        placeholder="http://bank:8081/orders"
        value={typedUrl}
        onChange={setUrl}
        mono
        autoFocus={given !== ''}
      />
      <TextField label={words.remark} value={remark} onChange={setRemark} />
    </ActionDialog>
  );
}

export function UnsubscribeDialog({
  name,
  subscriber: { url, remark, ref },
  onClose,
}: Props & { readonly subscriber: Subscriber }) {
  const words = useWords();
  return (
    <ActionDialog
      title={words.unsubscribeTitle}
      endpoint="POST /v1/topics/{name}/unsubscribe"
      input={{ name, url, ref }}
      confirmLabel={words.unsubscribe}
      destructive
      onClose={onClose}
      command={(reason) => commandLine('topic unsubscribe', [name, url], { ref, reason })}
      preview={(response) => <Effect text={words.unsubscribeEffect} response={response} />}
    >
      <UntrustedText text={name} mono />
      <UntrustedText text={url} mono />
      {remark !== '' && <UntrustedText text={remark} />}
    </ActionDialog>
  );
}

export function DeleteDialog({ name, onClose }: Props) {
  const words = useWords();
  return (
    <ActionDialog
      title={words.removeTitle}
      endpoint="DELETE /v1/topics/{name}"
      input={{ name }}
      confirmLabel={words.remove}
      destructive
      confirmText={name}
      onClose={onClose}
      command={(reason) => commandLine('topic delete', [name], { reason })}
      preview={(response) => <Effect text={words.removeEffect} response={response} />}
    >
      <UntrustedText text={name} mono />
    </ActionDialog>
  );
}
