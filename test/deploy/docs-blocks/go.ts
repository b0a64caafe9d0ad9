// Compiles Go in a module that has the SDK, and the libraries of its integration tests.

import { copyFileSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { markerOf, ROOT } from '../../support/manual.ts';
import {
  type Checker,
  complaintsOf,
  framed,
  HOLE,
  hidden,
  nameOf,
  onPage,
  type Source,
  shownLines,
  textOf,
  type Unit,
  unitsOf,
  write,
  writeSources,
} from './sources.ts';

const LIBRARIES = join(ROOT, 'sdk/go/internal/integration');

/** What a block that is not a whole file may use without declaring it. */
const GIVEN = `var (
  ctx context.Context
  err error
  t *testing.T
  mux *http.ServeMux
  client *assent.Client
  worker *durable.Worker
  flow *durable.Flow
  verifier *signature.Verifier
  b *barrier.Barrier[*sql.Tx]
)`;

/** Such a block also gets those of these packages that it names. */
const PACKAGES = [
  ...['context', 'database/sql', 'errors', 'fmt', 'net/http', 'os', 'testing', 'time'],
  'assent.example/assent',
  ...[
    'assenttest',
    'barrier',
    'barrier/gormbarrier',
    'durable',
    'grpcbranch',
    'providers',
    'signature',
  ].map((name) => `assent.example/assent/${name}`),
  ...['go.opentelemetry.io/otel', 'go.opentelemetry.io/otel/propagation', 'gorm.io/gorm'],
  ...['google.golang.org/grpc', 'google.golang.org/protobuf/types/known/emptypb'],
];

/** The code that uses a variable may be outside a block that is not a whole file. */
const UNUSED = /^blocks\/\S+ (?:declared and not used|.* imported and not used)/;

function sourceOf(unit: Unit): Source {
  const [first] = unit;
  const shown = shownLines(unit);
  const file = markerOf(first, 'file');
  // `go build` would skip a test.
  if (file !== undefined)
    return { path: `${nameOf(first.page)}/${file.replace('_test.', '_tests.')}`, lines: shown };

  const context = unit.map((block) => block.context).join('\n');
  const hasPlace = context.includes(HOLE) || /^(?:func|type) /m.test(textOf(shown));
  const frame = hasPlace ? context : `${context}\nfunc _() error {\n${HOLE}\nreturn nil }`;
  const lines = [...hidden(first, GIVEN), ...framed(first, frame, shown)];
  const imports = PACKAGES.filter((path) => textOf(lines).includes(`${basename(path)}.`));
  const head = `package block; ${imports.map((path) => `import "${path}"`).join('; ')}`;
  return {
    path: `blocks/${nameOf(first.page)}_${first.line}/block.go`,
    lines: [...hidden(first, head), ...lines],
  };
}

export const checkGo: Checker = async (blocks, folder) => {
  const module = readFileSync(join(LIBRARIES, 'go.mod'), 'utf8')
    .replace(/^module .*/, 'module reader')
    .replace(/(?<==> )\S+/g, (path) => JSON.stringify(join(LIBRARIES, path)));
  write(folder, 'go.mod', module);
  copyFileSync(join(LIBRARIES, 'go.sum'), join(folder, 'go.sum'));
  const sources = unitsOf(blocks).map(sourceOf);
  writeSources(folder, sources);
  const env = { GOWORK: 'off', GOFLAGS: '-buildvcs=false' };
  return (await complaintsOf(['go', 'build', '-gcflags=-e', './...'], folder, env))
    .filter((line) => !/^(?:#|\t|go: downloading)/.test(line) && !UNUSED.test(line))
    .map((line) => onPage(sources, line));
};
