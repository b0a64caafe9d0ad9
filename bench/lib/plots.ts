// Small pictures as SVG text: lines over the number of clients, and stacked bars. They bring their own
// background, light or dark as the reader's browser prefers.

export interface Point {
  readonly x: number;
  readonly y: number;
  /** The range over the rounds, drawn as a thin upright line. */
  readonly min: number;
  readonly max: number;
}

export interface Series {
  readonly name: string;
  readonly points: readonly Point[];
}

export interface Bar {
  readonly name: string;
  readonly parts: readonly { readonly label: string; readonly value: number }[];
}

const WIDTH = 720;
const PLOT = { left: 64, right: 570, top: 56, bottom: 300 };
const LINE_HEIGHT = 16;

/** Each series has its colour by its place; a seventh would look like the first. */
const LIGHT = ['#0b62c4', '#57606a', '#bc4c00', '#0f766e', '#8250df', '#a40e26'];
const DARK = ['#6cb6ff', '#adbac7', '#f0883e', '#39c5bb', '#b392f0', '#ff7b72'];

function colour(at: number): string {
  return `c${at % LIGHT.length}`;
}

function palette(colours: readonly string[]): string {
  return colours.map((value, at) => `.${colour(at)}{color:${value}}`).join('');
}

const STYLE = [
  'text{font:13px system-ui,sans-serif;fill:#1f2328}.title{font-weight:600;font-size:15px}',
  '.page{fill:#fff}.grid{stroke:#d1d9e0}.faint{fill:#59636e}',
  '.line{fill:none;stroke:currentColor;stroke-width:2}.range{stroke:currentColor;opacity:.5}',
  '.dot,.bar{fill:currentColor}text.name{fill:currentColor;font-weight:600}',
  palette(LIGHT),
  '@media(prefers-color-scheme:dark){text{fill:#e6edf3}.page{fill:#0d1117}.grid{stroke:#3d444d}',
  `.faint{fill:#9198a1}${palette(DARK)}}`,
].join('');

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;');
}

function picture(title: string, height: number, shapes: readonly string[]): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img" aria-label="${escaped(title)}">`,
    `<style>${STYLE}</style>`,
    `<rect class="page" width="${WIDTH}" height="${height}" rx="6"/>`,
    text(16, 28, title, 'title'),
    ...shapes,
    '</svg>\n',
  ].join('\n');
}

function text(x: number, y: number, content: string, style = '', anchor = 'start'): string {
  return `<text class="${style}" x="${round(x)}" y="${round(y)}" text-anchor="${anchor}">${escaped(content)}</text>`;
}

function round(value: number): number {
  return Math.round(value * 10) / 10;
}

type Scale = (value: number) => number;

function linear([from, to]: readonly [number, number], [start, end]: [number, number]): Scale {
  return (value) => start + ((value - from) / (to - from)) * (end - start);
}

function logarithmic(domain: readonly [number, number], range: [number, number]): Scale {
  const scale = linear([Math.log(domain[0]), Math.log(domain[1])], range);
  return (value) => scale(Math.log(value));
}

/** From zero, in some four to eight steps of 1, 2 or 5 times a power of ten, to at least `max`. */
function evenTicks(max: number): readonly number[] {
  const power = 10 ** Math.floor(Math.log10(max / 4));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((size) => max / size <= 8) ?? max;
  return Array.from({ length: Math.ceil(max / step) + 1 }, (_, at) => at * step);
}

/** 1, 2 and 5 times the powers of ten, from at most `min` to at least `max`. */
function logarithmicTicks(min: number, max: number): readonly number[] {
  const ticks: number[] = [];
  for (let power = 10 ** Math.floor(Math.log10(min)); ; power *= 10) {
    for (const tick of [power, 2 * power, 5 * power]) {
      if (tick <= min) ticks.length = 0;
      ticks.push(tick);
      if (tick >= max) return ticks;
    }
  }
}

function number(value: number): string {
  return value >= 1 ? Math.round(value).toLocaleString('en') : value.toPrecision(1);
}

/** Moves labels down until none covers another; `ys` from top to bottom. */
function apart(ys: readonly number[]): readonly number[] {
  const placed: number[] = [];
  for (const y of ys) placed.push(Math.max(y, (placed.at(-1) ?? -Infinity) + LINE_HEIGHT));
  return placed;
}

export interface LinePlot {
  readonly title: string;
  readonly xTitle: string;
  readonly isLogarithmic: boolean;
  readonly series: readonly Series[];
}

export function linePlot({ title, xTitle, isLogarithmic, series }: LinePlot): string {
  const points = series.flatMap((one) => one.points);
  const xs = [...new Set(points.map((point) => point.x))].sort((a, b) => a - b);
  const [lowest, highest] = [
    Math.min(...points.map(({ min }) => min)),
    Math.max(...points.map(({ max }) => max)),
  ];
  const ticks = isLogarithmic ? logarithmicTicks(lowest, highest) : evenTicks(highest);
  const [firstX = 1, lastX = 1] = [xs[0], xs.at(-1)];
  const [firstTick = 0, lastTick = 1] = [ticks[0], ticks.at(-1)];
  // A single number of clients stands in the middle.
  const x =
    firstX === lastX
      ? () => (PLOT.left + PLOT.right) / 2
      : logarithmic([firstX, lastX], [PLOT.left + 20, PLOT.right - 10]);
  const scale = isLogarithmic ? logarithmic : linear;
  const y = scale([firstTick, lastTick], [PLOT.bottom, PLOT.top]);
  const grid = ticks.flatMap((tick) => [
    `<line class="grid" x1="${PLOT.left}" x2="${PLOT.right}" y1="${round(y(tick))}" y2="${round(y(tick))}"/>`,
    text(PLOT.left - 8, y(tick) + 4, number(tick), 'faint', 'end'),
  ]);
  const below = xs.map((value) =>
    text(x(value), PLOT.bottom + 20, number(value), 'faint', 'middle'),
  );
  const lines = series.map((one, at) => seriesShapes(one, at, x, y));
  const ends = series
    .map(({ name, points: own }, at) => ({ name, at, y: y(own.at(-1)?.y ?? firstTick) }))
    .sort((a, b) => a.y - b.y);
  const names = apart(ends.map((end) => end.y)).map((labelY, at) => {
    const end = ends[at];
    return text(PLOT.right + 8, labelY + 4, end?.name ?? '', `name ${colour(end?.at ?? 0)}`);
  });
  const middle = (PLOT.left + PLOT.right) / 2;
  const axis = text(middle, PLOT.bottom + 42, xTitle, 'faint', 'middle');
  return picture(title, PLOT.bottom + 58, [...grid, ...below, axis, ...lines, ...names]);
}

function seriesShapes({ points }: Series, at: number, x: Scale, y: Scale): string {
  const path = points.map((point) => `${round(x(point.x))},${round(y(point.y))}`).join(' ');
  const marks = points.map((point) => {
    const [cx, cy] = [round(x(point.x)), round(y(point.y))];
    const range = `<line class="range" x1="${cx}" x2="${cx}" y1="${round(y(point.min))}" y2="${round(y(point.max))}"/>`;
    return `${range}<circle class="dot" cx="${cx}" cy="${cy}" r="3.5"/>`;
  });
  return `<g class="${colour(at)}"><polyline class="line" points="${path}"/>${marks.join('')}</g>`;
}

/** One bar for each name; its parts follow each other in fading strength and are told below it. */
export function barPlot(title: string, bars: readonly Bar[]): string {
  const totalOf = ({ parts }: Bar) => parts.reduce((sum, { value }) => sum + value, 0);
  const [left, right, rowHeight] = [140, WIDTH - 80, 54];
  const width = linear([0, Math.max(...bars.map(totalOf))], [0, right - left]);
  const rows = bars.map((bar, at) => {
    const top = 48 + at * rowHeight;
    let x = left;
    const parts = bar.parts.map(({ value }, part) => {
      const opacity = round(Math.max(0.3, 1 - part * 0.3));
      const shape = `<rect class="bar" x="${round(x)}" y="${top}" width="${round(width(value))}" height="20" opacity="${opacity}"/>`;
      x += width(value);
      return shape;
    });
    const told = bar.parts.map(({ label, value }) => `${label} ${number(value)}`).join(' + ');
    const name = text(left - 10, top + 15, bar.name, 'name', 'end');
    const total = text(x + 8, top + 15, number(totalOf(bar)));
    return `<g class="${colour(at)}">${name}${parts.join('')}${total}${text(left, top + 36, told, 'faint')}</g>`;
  });
  return picture(title, 56 + bars.length * rowHeight, rows);
}
