// A wheel's platform tag (PEP 600), from the symbol versions that its binaries need. It does not
// ask auditwheel, because a release needs no Python (wheel.ts).

import { execFileSync } from 'node:child_process';

type Policy = Readonly<Record<string, string>> & { readonly GLIBC: string };

const MACHINES: Readonly<Record<string, string>> = { x64: 'x86_64', arm64: 'aarch64' };
/** The newest symbol versions that auditwheel allows under each tag. Node needs at least the first. */
const POLICIES: readonly Policy[] = [
  { GLIBC: '2.28', GLIBCXX: '3.4.24', CXXABI: '1.3.11', GCC: '7.0.0', LIBATOMIC: '1.2' },
  { GLIBC: '2.31', GLIBCXX: '3.4.28', CXXABI: '1.3.12', GCC: '7.0.0', LIBATOMIC: '1.2' },
  { GLIBC: '2.34', GLIBCXX: '3.4.29', CXXABI: '1.3.13', GCC: '7.0.0', LIBATOMIC: '1.2' },
  { GLIBC: '2.35', GLIBCXX: '3.4.30', CXXABI: '1.3.13', GCC: '12.0.0', LIBATOMIC: '1.2' },
  { GLIBC: '2.39', GLIBCXX: '3.4.33', CXXABI: '1.3.15', GCC: '14.0.0', LIBATOMIC: '1.2' },
];

/** Such as `GLIBC_2.28`. */
export function symbolVersionsOf(binary: string): readonly string[] {
  const text = execFileSync('ldd', ['-v', binary], { encoding: 'utf8' });
  // Later sections have the needs of this machine's libraries.
  const own = /^\t\t.*(?:\n\t\t.*)*/m.exec(text)?.[0];
  if (own === undefined) throw new Error(`ldd lists no symbol versions for ${binary}`);
  return own.match(/(?<=\()[^)]+/g) ?? [];
}

function allows(policy: Policy, symbolVersion: string): boolean {
  const [, library = '', version = ''] = /^(\w+)_([\d.]+)$/.exec(symbolVersion) ?? [];
  const newest = policy[library];
  return newest !== undefined && version.localeCompare(newest, 'en', { numeric: true }) <= 0;
}

/** The oldest tag that guarantees all of these. `arch`: as in `process.arch`. */
export function manylinuxTag(symbolVersions: readonly string[], arch: string): string {
  const machine = MACHINES[arch];
  if (machine === undefined) throw new Error(`no manylinux tag is known for ${arch}`);
  const policy = POLICIES.find((each) => symbolVersions.every((need) => allows(each, need)));
  if (policy === undefined) {
    const unknown = symbolVersions.filter((need) => !POLICIES.some((each) => allows(each, need)));
    throw new Error(`no known manylinux tag has ${unknown.join(', ')}`);
  }
  return `manylinux_${policy.GLIBC.replace('.', '_')}_${machine}`;
}
