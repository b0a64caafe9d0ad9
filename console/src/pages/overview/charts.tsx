// The rates and the stuck count over a chosen range of time.

import { type ResponseOf, useParams, useRead } from '../../data/index.ts';
import { Card, Chart, periodMs, QueryState, Segments } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';

type Seconds = ResponseOf<'GET /v1/overview'>['history'];

export const FLOWS = [
  { name: 'begun', tone: 'info', statuses: [] },
  { name: 'succeeded', tone: 'good', statuses: ['succeed'] },
  { name: 'failed', tone: 'bad', statuses: ['failed'] },
] as const;

const RANGES = ['2m', '15m', '1h', '6h', '24h'] as const;

function Both({ history, seconds }: { history: ResponseOf<'GET /v1/history'>; seconds?: Seconds }) {
  const { points, nodeId, sinceMs } = history;
  const [words, format] = [useWords(), useFormat()];
  const rates = seconds ?? points;
  return (
    <div className="stack">
      <div className="overview-charts">
        <div>
          <h3>{words.stuckChart}</h3>
          <Chart
            label={words.stuckChart}
            timesMs={points.map(({ timeMs }) => timeMs)}
            series={[
              { label: words.stuck, tone: 'warn', values: points.map(({ stuck }) => stuck) },
            ]}
          />
        </div>
        <div>
          <h3>{words.flow}</h3>
          <Chart
            label={words.flow}
            timesMs={rates.map(({ timeMs }) => timeMs)}
            series={FLOWS.map(({ name, tone }) => ({
              label: words[name],
              tone,
              values: rates.map((point) => point[name]),
            }))}
          />
        </div>
      </div>
      <p className="small muted">
        {words.recorded(nodeId, format.time(sinceMs))}{' '}
        {points.some(({ complete }) => !complete) && words.incomplete}
      </p>
    </div>
  );
}

/** The shortest range shows the rates of each of the `seconds`. */
export function Charts({ seconds }: { seconds: Seconds }) {
  const [words, format] = [useWords(), useFormat()];
  const [params, setParams] = useParams();
  const range = RANGES.find((one) => one === params.get('range')) ?? '1h';
  const query = useRead('GET /v1/history', { spanMs: periodMs(range) }, { keepPrevious: true });
  return (
    <Card
      title={words.history}
      actions={
        <Segments
          label={words.range}
          value={range}
          options={RANGES.map((value) => ({ value, label: format.duration(periodMs(value) ?? 0) }))}
          onChange={(chosen) => setParams({ range: chosen }, { replace: true })}
        />
      }
    >
      <QueryState query={query}>
        {(history) => <Both history={history} seconds={range === '2m' ? seconds : undefined} />}
      </QueryState>
    </Card>
  );
}
