// Compiles Java against the SDK's sources, and the libraries of the starter's tests.

import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { markerOf, ROOT } from '../../support/manual.ts';
import {
  type Checker,
  complaintsOf,
  framed,
  HOLE,
  nameOf,
  onPage,
  type Source,
  shownLines,
  textOf,
  type Unit,
  unitsOf,
  writeSources,
} from './sources.ts';

const SDK = join(ROOT, 'sdk/java');
const MODULES = ['core', 'junit', 'spring-boot-starter'];

/** What a block that is not a whole file may use without declaring it. Its context can hide these. */
const GIVEN = `AssentClient assent; Barrier barrier; Call call; String id;
  record Order() {} record Payment() {} record Move() {} Order order; Move move;`;

/** Such a block also gets these imports. */
const IMPORTS = [
  ...['assent.*', 'assent.handler.*', 'assent.junit.*', 'assent.signature.*', 'assent.spring.*'],
  ...['java.nio.file.Path', 'java.time.*', 'java.util.*', 'jakarta.validation.Valid'],
  'org.springframework.transaction.annotation.Transactional',
  'org.springframework.security.core.context.SecurityContextHolder',
  'org.springframework.security.core.authority.AuthorityUtils',
  'org.springframework.security.core.context.SecurityContextImpl',
  'org.springframework.security.web.authentication.preauth.PreAuthenticatedAuthenticationToken',
];

/** A block that starts like this has members of a class, and any other block has statements. */
const MEMBERS = /^(?:@|(?:public|private|static) )/;

function sourceOf(unit: Unit): Source {
  const [first] = unit;
  const shown = shownLines(unit);
  const file = markerOf(first, 'file');
  if (file !== undefined) return { path: `${nameOf(first.page)}/${file}`, lines: shown };

  const name = `${nameOf(first.page)}_${first.line}`;
  const context = unit.map((block) => block.context).join('\n');
  const place = MEMBERS.test(textOf(shown)) ? HOLE : `void block() throws Exception {\n${HOLE}\n}`;
  const frame = `package ${name}; ${IMPORTS.map((one) => `import ${one};`).join(' ')}
    class Given { ${GIVEN} }
    abstract class Block extends Given { ${context}\n${context.includes(HOLE) ? '' : place}\n}`;
  return { path: `${name}/Block.java`, lines: framed(first, frame, shown) };
}

async function librariesIn(folder: string): Promise<string> {
  const list = join(folder, 'classpath.txt');
  // Without the phase `compile`, Maven would look for the SDK's other modules in a repository.
  // The starter is the last module, so the file keeps its list.
  const complaints = await complaintsOf(
    [
      ...(['mvn', '-B', '-q', '-o', 'compile', 'dependency:build-classpath'] as const),
      ...['-Dmaven.main.skip', '-Dmaven.resources.skip', '-Dassent.target=target/blocks'],
      `-Dmdep.outputFile=${list}`,
    ],
    SDK,
    { MAVEN_OPTS: '-XX:TieredStopAtLevel=1' },
  );
  if (complaints.length > 0) throw new Error(complaints.join('\n'));
  return readFileSync(list, 'utf8').trim();
}

export const checkJava: Checker = async (blocks, folder) => {
  const sources = unitsOf(blocks).map(sourceOf);
  const sdk = MODULES.map((module) => join(SDK, module, 'src/main/java')).join(delimiter);
  const complaints = await complaintsOf(
    [
      'javac',
      ...['-J-XX:TieredStopAtLevel=1', '-encoding', 'UTF-8', '-proc:none', '-implicit:none'],
      ...['-nowarn', '--should-stop=ifError=FLOW', '-d', 'classes', '-sourcepath', sdk],
      ...['-classpath', await librariesIn(folder), ...writeSources(folder, sources)],
    ],
    folder,
  );
  // An indented line quotes the source, or gives details of the error above it.
  return complaints
    .join('\n')
    .split(/\n(?=\/)/)
    .filter((message) => message !== '')
    .map((message) => onPage(sources, message));
};
