// The concurrency keys that have waiters or are kept.

import { LockKeyhole } from 'lucide-react';
import { useState } from 'react';
import { useRead } from '../../data/index.ts';
import {
  Badge,
  Card,
  Empty,
  GidLink,
  Page,
  QueryState,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { type Release, ReleaseButton, ReleaseDialog } from './release.tsx';
import { useWords } from './words.ts';

export default function KeysPage() {
  const [words, format] = [useWords(), useFormat()];
  const query = useRead('GET /v1/concurrency-keys', { limit: 200 });
  const [release, setRelease] = useState<Release>();
  return (
    <Page title={words.title} description={words.description}>
      <QueryState query={query}>
        {({ keys, count }) => (
          <>
            <Card flush>
              <Table
                label={words.title}
                rows={keys.toSorted((one, other) => Number(other.kept) - Number(one.kept))}
                rowKey={({ key }) => key}
                empty={<Empty icon={LockKeyhole} title={words.none} />}
                columns={[
                  { header: words.key, cell: ({ key }) => <UntrustedText mono text={key} /> },
                  {
                    header: words.state,
                    cell: ({ kept }) => (
                      <Badge tone={kept ? 'bad' : 'info'}>{kept ? words.kept : words.held}</Badge>
                    ),
                  },
                  {
                    header: words.holder,
                    cell: ({ holder }) => <GidLink gid={holder} />,
                  },
                  {
                    header: words.since,
                    cell: ({ sinceMs }) => <Time ms={sinceMs} />,
                  },
                  {
                    header: words.waiting,
                    align: 'end',
                    cell: ({ waiting }) => format.number(waiting),
                  },
                  {
                    header: words.actions,
                    cell: (held) => held.kept && <ReleaseButton onPress={() => setRelease(held)} />,
                  },
                ]}
              />
            </Card>
            {count > keys.length && (
              <p className="muted">{words.more(format.number(count - keys.length))}</p>
            )}
          </>
        )}
      </QueryState>
      {release && <ReleaseDialog release={release} onClose={() => setRelease(undefined)} />}
    </Page>
  );
}
