// The production profile: slow services, TLS and tokens, distant nodes, a slow disk and a full store.
// docs/internals/benchmarks.md has the method, and production/options.ts the options.
//
//   npm run bench -- production
//   npm run bench -- production --systems assent --stored 10000 --rounds 1
//
// This file sets what a process cannot change for itself: the CA that it trusts, and the time of an fsync.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findBinary } from '../../test/sdk/databases/server-process.ts';
import { readOptions } from './options.ts';

const { fsyncMs } = readOptions();
const strace = findBinary(['strace']);
if (strace === undefined) throw new Error('strace is missing: it slows every fsync');

const scratch = mkdtempSync(join(tmpdir(), 'assent-production-'));
try {
  const cli = join(import.meta.dirname, '../../dist/cli/main.js');
  // It wants three hosts. All nodes and services use the certificates of the first.
  const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
  execFileSync(process.execPath, [cli, 'init', ...hosts], { cwd: scratch, encoding: 'utf8' });
  const certificates = join(scratch, 'assent-cluster/hosts/127.0.0.1');
  const ca = join(certificates, 'authority.pem');
  // With seccomp, other system calls run at full speed, but only once their thread has made a traced one.
  // The threads of glibc begin with set_robust_list, and those of Go with sigaltstack.
  const tracing = [
    '--follow-forks',
    '--seccomp-bpf',
    '--output=/dev/null',
    '--trace=fsync,fdatasync,set_robust_list,sigaltstack',
  ];
  const delay = `--inject=fsync,fdatasync:delay_exit=${Math.round(1000 * fsyncMs)}`;
  const run = ['--import', 'tsx', join(import.meta.dirname, 'measure.ts')];
  const child = spawn(
    strace,
    [...tracing, delay, process.execPath, ...run, ...process.argv.slice(2)],
    {
      stdio: 'inherit',
      env: {
        ...process.env,
        ASSENT_BENCH_CERTIFICATES: certificates,
        NODE_EXTRA_CA_CERTS: ca,
        SSL_CERT_FILE: ca,
        TMPDIR: scratch,
        UV_THREADPOOL_SIZE: '16',
      },
    },
  );
  // Ctrl+C reaches all its processes, and this one then removes their files.
  process.on('SIGINT', () => undefined);
  const [code] = (await once(child, 'exit')) as [number | null];
  process.exitCode = code ?? 1;
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
}
