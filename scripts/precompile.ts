// dist/precompile.js: fills the code caches for the Node that runs it. It runs each program, so that
// exactly the functions of a start are compiled. The node is a temporary one on loopback.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import v8 from 'node:v8';
import { Program } from './program.ts';

const RUN_MS_MAX = 60_000;
const SETTINGS = `# Any free ports, on a disk that may be nearly full.
listen:
  httpPort: 0
  grpcPort: 0
  peerPort: 0
log: { freeSpaceFloorBytes: 0 }
node:
  dataDir: "data"
`;

/** Adds to what the cache has. */
function runAndSave(bundle: string): void {
  // A cache is valid for the flags at its making, and is read before a node changes them.
  v8.setFlagsFromString = () => undefined;
  const program = new Program(fileURLToPath(new URL(bundle, import.meta.url)));
  process.on('exit', (code) => {
    if (code === 0) program.saveCache();
  });
  // On Windows a signal would end the node at once, before it has saved the cache.
  process.on('message', () => process.emit('SIGTERM', 'SIGTERM'));
  process.channel?.unref();
  program.run();
}

async function precompile(cwd: string, bundle: string, ...words: string[]): Promise<void> {
  const child = spawn(process.execPath, [fileURLToPath(import.meta.url), bundle, ...words], {
    cwd,
    // No setting of this environment may reach the node.
    env: { UV_THREADPOOL_SIZE: '16' },
    stdio: ['ignore', 'pipe', 'ignore', 'ipc'],
    timeout: RUN_MS_MAX,
  });
  child.stdout?.on('data', (text: Buffer) => {
    const url = /Console +(http:\S+)/.exec(text.toString())?.[1];
    if (url === undefined) return;
    const stop = (): void => void child.send('stop', () => undefined);
    get(`${url}readyz`, { agent: false }, (response) => response.resume().on('end', stop)).on(
      'error',
      stop,
    );
  });
  const [code] = (await once(child, 'close')) as [number | null];
  if (code !== 0) throw new Error(`dist/${bundle} has ended with ${code}`);
}

async function precompileAll(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'assent-precompile-'));
  try {
    await precompile(folder, 'cli/program.cjs', '--help');
    writeFileSync(join(folder, 'node.yaml'), SETTINGS);
    const start = () => precompile(folder, 'server/program.cjs', '--dev', '--config=node.yaml');
    await start();
    // A restart runs other code.
    await start();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const [bundle] = process.argv.splice(2, 1);
if (bundle !== undefined) runAndSave(bundle);
else {
  // An install must not fail for the lack of a cache.
  await precompileAll().catch((error: unknown) => {
    console.warn(`assent: not precompiled, so a node will start more slowly: ${String(error)}`);
  });
}
