// Bundles the programs. Finding, reading and compiling two thousand modules took most of a node's
// start. In a bundle, what is behind `await import()` is still evaluated only when it is needed.

import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import { basename, dirname, join, posix, relative, sep } from 'node:path';
import { type BuildOptions, build, type Plugin } from 'esbuild';
import { HEAD, TAIL } from './program.ts';
import { withLinesOnly } from './source-map.ts';

export const ROOT = join(import.meta.dirname, '..');

/** It needs a small part of the engine, whose index files name all of it. */
const MERGE_THREAD = 'server/merging/thread-main.ts';

/** A module in src/, and its entry point in dist/. The bundle is program.cjs beside that. */
const PROGRAMS = {
  'server/main.ts': 'server/main.js',
  'server/threads/socket-thread.ts': 'server/threads/socket-thread.js',
  [MERGE_THREAD]: 'server/merging/thread-main.js',
  'cli/main.ts': 'cli/main.js',
} as const;

/** Optional dependencies, for `assent import dtm`. */
export const DRIVERS = ['ioredis', 'mysql2', 'pg'];

const COMMON = {
  absWorkingDir: ROOT,
  bundle: true,
  platform: 'node',
  target: 'node20.19',
  logLevel: 'warning',
} as const satisfies BuildOptions;

/** Lets each of our modules find files as if it had been compiled to its own place in dist/. */
function ownPlaces(bundle: string): Plugin {
  const sources = join(ROOT, 'src') + sep;
  return {
    name: 'own-places',
    setup(bundler) {
      bundler.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        const text = path.startsWith(sources) ? await readFile(path, 'utf8') : '';
        if (!text.includes('import.meta.url')) return undefined;
        const place = relative(join(sources, dirname(bundle)), path).replaceAll(sep, posix.sep);
        const contents = text
          .replaceAll('createRequire(import.meta.url)(', 'require(')
          .replaceAll('import.meta.url', `new URL(${JSON.stringify(place)}, __bundleUrl).href`);
        return { contents, loader: 'ts' };
      });
    },
  };
}

/** Of LevelDB's package, only the file that finds the native code stays outside. */
const levelBinding: Plugin = {
  name: 'level-binding',
  setup(bundler) {
    bundler.onResolve({ filter: /^\.\/binding$/ }, ({ resolveDir }) =>
      resolveDir.endsWith('classic-level')
        ? { path: 'classic-level/binding.js', external: true }
        : undefined,
    );
  },
};

/**
 * All of undici takes a tenth of a start to load, so it is loaded at its first use. A node gets the
 * few classes for its calls at once, or a new leader would load them before its first call.
 */
const lazyUndici = (atOnce: Readonly<Record<string, string>>): Plugin => ({
  name: 'lazy-undici',
  setup(bundler) {
    bundler.onResolve({ filter: /^undici$/ }, () => ({ path: 'undici', namespace: 'lazy' }));
    bundler.onLoad({ filter: /^undici$/, namespace: 'lazy' }, async () => {
      const names = Object.keys((await import('undici')).default);
      const members = names.map((name) =>
        name in atOnce
          ? `${name}: require('undici/lib/${atOnce[name]}')`
          : `get ${name}() { return require('undici/index.js').${name}; }`,
      );
      return { contents: `module.exports = { ${members.join(',\n')} };`, resolveDir: ROOT };
    });
  },
});
const UNDICI_FOR_CALLS = { errors: 'core/errors.js', Client: 'dispatcher/client.js' };

/** zod has its messages in fifty languages, of which only English is used. */
const englishZod: Plugin = {
  name: 'english-zod',
  setup(bundler) {
    bundler.onLoad({ filter: /zod[\\/]v4[\\/]locales[\\/]index\.js$/ }, () => ({
      contents: `export { default as en } from './en.js';`,
    }));
  },
};

/** The source maps name a library's files, but not their lines, which would be a sixth of the package. */
const unmappedLibraries: Plugin = {
  name: 'unmapped-libraries',
  setup(bundler) {
    bundler.onLoad({ filter: /node_modules.*\.[cm]?js$/, namespace: 'file' }, async ({ path }) => {
      const map = btoa(JSON.stringify({ version: 3, sources: [basename(path)], mappings: 'AAAA' }));
      const comment = `//# sourceMappingURL=data:application/json;base64,${map}`;
      return { contents: `${await readFile(path, 'utf8')}\n${comment}`, loader: 'default' };
    });
  },
};

/** esbuild leaves other characters in comments and regular expressions. One would double the memory for the source. */
function ascii(source: string): string {
  return source.replace(
    /[\u0080-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Returns the files that the bundle was made of. */
async function bundleProgram(source: string, entry: string): Promise<readonly string[]> {
  const bundle = join(dirname(entry), 'program.cjs');
  const outfile = join(ROOT, 'dist', bundle);
  const { metafile } = await build({
    ...COMMON,
    entryPoints: [join('src', source)],
    outfile,
    // Node 20 can cache compiled code only for scripts.
    format: 'cjs',
    supported: { 'dynamic-import': false },
    banner: { js: `${HEAD} const __bundleUrl = require('node:url').pathToFileURL(__filename);` },
    footer: { js: TAIL },
    define: { 'import.meta.url': '__bundleUrl' },
    external: ['msgpackr-extract', ...DRIVERS],
    plugins: [
      ownPlaces(bundle),
      ...(source === MERGE_THREAD ? [withoutSideEffects] : []),
      levelBinding,
      lazyUndici(source === 'server/main.ts' ? UNDICI_FOR_CALLS : {}),
      englishZod,
      unmappedLibraries,
    ],
    // Names stay as they are, so that stack traces can be read without the map.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    sourcemap: 'linked',
    sourcesContent: false,
    metafile: true,
  });
  await writeFile(outfile, ascii(await readFile(outfile, 'utf8')));
  await writeFile(`${outfile}.map`, withLinesOnly(await readFile(`${outfile}.map`, 'utf8')));
  await buildScript('scripts/launcher.ts', entry);
  return Object.keys(metafile.inputs);
}

async function buildScript(source: string, output: string): Promise<void> {
  const outfile = join(ROOT, 'dist', output);
  const banner = { js: '#!/usr/bin/env node' };
  await build({ ...COMMON, entryPoints: [source], outfile, format: 'esm', banner });
  await chmod(outfile, 0o755);
}

/** It stays CommonJS, and imports main.js only after it has sized the thread pool. */
async function buildNodeCommand(): Promise<void> {
  const main: Plugin = {
    name: 'main',
    setup: (bundler) =>
      bundler.onResolve({ filter: /^\.\/main\.ts$/ }, () => ({
        path: './main.js',
        external: true,
      })),
  };
  const outfile = 'dist/server/assent-node.cjs';
  const entryPoints = ['src/server/assent-node.cts'];
  await build({ ...COMMON, entryPoints, outfile, format: 'cjs', plugins: [main] });
}

/** Leaves out every module whose exports are unused, though an index file names it. */
const withoutSideEffects: Plugin = {
  name: 'without-side-effects',
  setup(bundler) {
    bundler.onResolve({ filter: /./ }, async ({ path, kind, resolveDir, importer, pluginData }) => {
      if (pluginData !== undefined || !importer.endsWith('.ts')) return undefined;
      const found = await bundler.resolve(path, { kind, resolveDir, pluginData: 'resolving' });
      return { ...found, sideEffects: false };
    });
  },
};

const KIT = 'src/testing/index.ts';

/** esbuild lists the exports only of an ES module, which the kit's bundle is not. */
async function kitExports(): Promise<readonly string[]> {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: [KIT],
    format: 'esm',
    write: false,
    metafile: true,
  });
  return Object.values(metafile.outputs).flatMap(({ exports }) => exports);
}

/** Each module system hands the bundle its own client, whose `modules` are paths without extension. */
async function writeKitEntries(modules: readonly string[]): Promise<void> {
  const exported = (await kitExports()).join(', ');
  const given = (value: (name: string, at: number) => string): string =>
    `{\n${modules.map((name, at) => `  '${name}': ${value(name, at)},\n`).join('')}}`;
  const esm = [
    `import { createRequire } from 'node:module';`,
    ...modules.map((name, at) => `import * as m${at} from '../client/${name}.js';`),
    `const kit = createRequire(import.meta.url)('./kit.cjs');`,
    `export const { ${exported} } = kit(${given((_name, at) => `m${at}`)});\n`,
  ];
  const commonJs = [
    `'use strict';`,
    `const kit = require('../../testing/kit.cjs');`,
    `const { ${exported} } = kit(${given((name) => `require('../client/${name}.js')`)});`,
    `module.exports = { ${exported} };`,
    `Object.defineProperty(module.exports, '__esModule', { value: true });\n`,
  ];
  await writeFile(join(ROOT, 'dist/testing/index.js'), esm.join('\n'));
  await mkdir(join(ROOT, 'dist/cjs/testing'), { recursive: true });
  await writeFile(join(ROOT, 'dist/cjs/testing/index.js'), commonJs.join('\n'));
}

/**
 * The test kit uses the application's copy of the client, so that both have the same classes. It is
 * a function of that client, because a bundle for each module system would be a tenth of the package.
 */
async function bundleTestKit(): Promise<readonly string[]> {
  const modules = new Set<string>();
  const client: Plugin = {
    name: 'client',
    setup(bundler) {
      bundler.onResolve({ filter: /^(\.\.\/)+client\/[\w/-]+\.ts$/ }, ({ path }) => ({
        path: path.replace(/^(\.\.\/)+client\/|\.ts$/g, ''),
        namespace: 'client',
      }));
      bundler.onLoad({ filter: /./, namespace: 'client' }, ({ path }) => {
        modules.add(path);
        return { contents: `module.exports = __client['${path}'];` };
      });
    },
  };
  // It opens no connections, so it needs only undici's error classes.
  const undiciErrors: Plugin = {
    name: 'undici-errors',
    setup(bundler) {
      bundler.onResolve({ filter: /^undici$/ }, () => ({ path: 'undici', namespace: 'errors' }));
      bundler.onLoad({ filter: /^undici$/, namespace: 'errors' }, () => ({
        contents: `exports.errors = require('undici/lib/core/errors.js');`,
        resolveDir: ROOT,
      }));
    },
  };
  const { metafile } = await build({
    ...COMMON,
    entryPoints: [KIT],
    outfile: 'dist/testing/kit.cjs',
    format: 'cjs',
    // Jest has it only behind a flag.
    supported: { 'dynamic-import': false },
    banner: {
      js: `'use strict'; const __bundleUrl = require('node:url').pathToFileURL(__filename); module.exports = (__client) => { const module = {};`,
    },
    footer: { js: 'return module.exports; };' },
    define: { 'import.meta.url': '__bundleUrl' },
    external: ['msgpackr-extract', '@grpc/grpc-js'],
    plugins: [
      client,
      ownPlaces('testing/index.js'),
      withoutSideEffects,
      levelBinding,
      undiciErrors,
      englishZod,
    ],
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    metafile: true,
  });
  await writeKitEntries([...modules].sort());
  return Object.keys(metafile.inputs);
}

/** Returns the folders of the packages that are in the bundles. */
export async function bundlePrograms(): Promise<readonly string[]> {
  const [inputs] = await Promise.all([
    Promise.all([
      ...Object.entries(PROGRAMS).map(([source, entry]) => bundleProgram(source, entry)),
      bundleTestKit(),
    ]),
    buildNodeCommand(),
    buildScript('scripts/precompile.ts', 'precompile.js'),
  ]);
  const folders = inputs
    .flat()
    .flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
  return [...new Set(folders)];
}
