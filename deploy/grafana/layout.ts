// Turns rows of panels into the JSON of a Grafana dashboard.

export interface Panel {
  readonly type: 'stat' | 'timeseries';
  readonly title: string;
  readonly unit: string;
  /** By their legends. */
  readonly queries: Readonly<Record<string, string>>;
  /** The colour below a value, this value, and the colour from there on. */
  readonly colours?: readonly [string, number, string] | undefined;
}

const WIDTH = 24;
const datasource = { type: 'prometheus', uid: '$datasource' };

function variable(name: string, query: string, multi: boolean) {
  const current = multi ? { text: 'All', value: '$__all' } : {};
  return {
    name,
    type: 'query',
    datasource,
    query,
    refresh: 2,
    sort: 1,
    multi,
    includeAll: multi,
    current,
  };
}

function panelJson({ type, title, unit, queries, colours }: Panel) {
  const instant = type === 'stat';
  const steps = [
    { color: colours?.[0] ?? 'text', value: null },
    ...(colours === undefined ? [] : [{ color: colours[2], value: colours[1] }]),
  ];
  const defaults = instant
    ? { unit, color: { mode: 'thresholds' }, thresholds: { mode: 'absolute', steps } }
    : { unit, color: { mode: 'palette-classic' }, min: 0 };
  return {
    type,
    title,
    datasource,
    fieldConfig: { defaults, overrides: [] },
    options: instant
      ? { reduceOptions: { calcs: ['lastNotNull'] }, colorMode: 'value', graphMode: 'none' }
      : {
          legend: { showLegend: true, displayMode: 'list', placement: 'bottom' },
          tooltip: { mode: 'multi', sort: 'desc' },
        },
    targets: Object.entries(queries).map(([legendFormat, expr], at) => ({
      refId: String.fromCharCode(65 + at),
      expr,
      legendFormat,
      instant,
    })),
  };
}

export function dashboard(uid: string, title: string, rows: readonly (readonly Panel[])[]) {
  let bottom = 0;
  const panels = rows.flatMap((row) => {
    const [w, h, y] = [WIDTH / row.length, row[0]?.type === 'stat' ? 4 : 8, bottom];
    bottom += h;
    return row.map((panel, at) => ({ ...panelJson(panel), gridPos: { x: at * w, y, w, h } }));
  });
  const instance = variable(
    'instance',
    'label_values(assent_build_info{assent_cluster="$cluster"}, instance)',
    true,
  );
  return {
    uid,
    title,
    tags: ['assent'],
    schemaVersion: 39,
    graphTooltip: 1,
    refresh: '30s',
    time: { from: 'now-1h', to: 'now' },
    links: [{ type: 'dashboards', tags: ['assent'], includeVars: true, keepTime: true }],
    templating: {
      list: [
        { name: 'datasource', type: 'datasource', query: 'prometheus' },
        variable('cluster', 'label_values(assent_build_info, assent_cluster)', false),
        ...(JSON.stringify(rows).includes('$instance') ? [instance] : []),
      ],
    },
    panels: panels.map((panel, at) => ({ id: at + 1, ...panel })),
  };
}
