// Open and resolved alerts.

import { Settings2 } from 'lucide-react';
import { href, useParams, useRead } from '../../data/index.ts';
import { ButtonLink, Card, Page, QueryState, Segments } from '../../ui/index.ts';
import { AlertTable } from './alert-table.tsx';
import { useWords } from './words.ts';

const STATES = ['open', 'ended'] as const;
const LIMIT = 500;

export default function AlertsPage() {
  const words = useWords();
  const [params, setParams] = useParams();
  const state = STATES.find((one) => one === params.get('state'));
  const query = useRead('GET /v1/alerts', { state, limit: LIMIT });
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={
        <ButtonLink href={href('/settings', { q: 'alerts.' })} icon={Settings2}>
          {words.settings}
        </ButtonLink>
      }
    >
      <div className="toolbar">
        <Segments
          label={words.state}
          hideLabel
          value={state ?? 'all'}
          onChange={(value) => setParams({ state: value === 'all' ? undefined : value })}
          options={(['all', ...STATES] as const).map((value) => ({ value, label: words[value] }))}
        />
      </div>
      <QueryState query={query}>
        {({ alerts }) => (
          <>
            <Card flush>
              <AlertTable alerts={alerts} />
            </Card>
            {alerts.length === LIMIT && <p className="muted">{words.cut(LIMIT)}</p>}
          </>
        )}
      </QueryState>
    </Page>
  );
}
