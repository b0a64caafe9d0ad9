// The topics of messages, with their subscribers.

import { Plus, Radio, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { href, type ResponseOf, useParams, useRead } from '../../data/index.ts';
import {
  Button,
  Card,
  Empty,
  Link,
  Page,
  QueryState,
  Time,
  UntrustedText,
  useStableOrder,
} from '../../ui/index.ts';
import { DeleteDialog, SubscribeDialog, type Subscriber, UnsubscribeDialog } from './dialogs.tsx';
import { useWords } from './words.ts';
import './topics.css';

type Topic = ResponseOf<'GET /v1/topics/{name}'>;
type Change =
  | { readonly kind: 'subscribe' | 'delete'; readonly name: string }
  | { readonly kind: 'unsubscribe'; readonly name: string; readonly subscriber: Subscriber };

export default function TopicsPage() {
  const words = useWords();
  const [params, setParams] = useParams();
  const cursor = params.get('cursor') ?? undefined;
  const query = useRead('GET /v1/topics', { cursor, limit: 50 });
  const [change, setChange] = useState<Change>();
  const { ordered, pointerProps } = useStableOrder(query.data?.topics ?? [], ({ name }) => name);
  const close = () => setChange(undefined);
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={
        <Button
          variant="primary"
          icon={Plus}
          permission="topic:write"
          onPress={() => setChange({ kind: 'subscribe', name: '' })}
        >
          {words.create}
        </Button>
      }
    >
      <QueryState query={query}>
        {({ topics, next }) => (
          <>
            {topics.length === 0 && (
              <Card>
                <Empty title={words.none} icon={Radio}>
                  {words.noneHint}
                </Empty>
              </Card>
            )}
            <div className="stack" {...pointerProps}>
              {ordered.map((topic) => (
                <TopicCard key={topic.name} topic={topic} onChange={setChange} />
              ))}
            </div>
            <div className="row">
              {cursor !== undefined && (
                <Button onPress={() => setParams({ cursor: undefined })}>{words.first}</Button>
              )}
              {next !== null && (
                <Button onPress={() => setParams({ cursor: next })}>{words.next}</Button>
              )}
            </div>
          </>
        )}
      </QueryState>
      {change?.kind === 'subscribe' && <SubscribeDialog name={change.name} onClose={close} />}
      {change?.kind === 'unsubscribe' && (
        <UnsubscribeDialog name={change.name} subscriber={change.subscriber} onClose={close} />
      )}
      {change?.kind === 'delete' && <DeleteDialog name={change.name} onClose={close} />}
    </Page>
  );
}

/** Without their queries, which not everybody may see, two URLs can look the same. */
function rowsOf({ subscribers }: Topic) {
  return subscribers.map((one, place) => {
    const isAmbiguous = subscribers.some((other) => other !== one && other.url === one.url);
    return { ...one, place, isAmbiguous, ref: isAmbiguous ? one.ref : undefined };
  });
}

function TopicCard({
  topic,
  onChange,
}: {
  readonly topic: Topic;
  readonly onChange: (change: Change) => void;
}) {
  const words = useWords();
  const { name, updatedMs } = topic;
  const subscribers = rowsOf(topic);
  return (
    <Card
      flush
      title={<UntrustedText text={name} mono />}
      actions={
        <>
          <Button
            small
            icon={Plus}
            permission="topic:write"
            onPress={() => onChange({ kind: 'subscribe', name })}
          >
            {words.subscribe}
          </Button>
          <Button
            small
            icon={Trash2}
            permission="topic:write"
            onPress={() => onChange({ kind: 'delete', name })}
          >
            {words.remove}
          </Button>
        </>
      }
    >
      <ul className="subscribers" aria-label={words.subscribers}>
        {subscribers.length === 0 && <li className="muted">{words.nobody}</li>}
        {subscribers.map(({ url, remark, ref, place, isAmbiguous }) => (
          <li key={`${place} ${url}`}>
            <div>
              <UntrustedText text={url} mono />
              <div className="muted small">
                <UntrustedText text={remark} />
              </div>
              {isAmbiguous && <div className="muted small">{words.ambiguous(place + 1)}</div>}
            </div>
            <Button
              small
              variant="quiet"
              permission="topic:write"
              onPress={() =>
                onChange({ kind: 'unsubscribe', name, subscriber: { url, remark, ref } })
              }
            >
              {words.unsubscribe}
            </Button>
          </li>
        ))}
      </ul>
      <div className="topic-foot row muted small">
        <span>
          {words.changed} <Time ms={updatedMs} />
        </span>
        <Link href={href('/audit', { action: 'topic.', subject: name })}>{words.audit}</Link>
      </div>
    </Card>
  );
}
