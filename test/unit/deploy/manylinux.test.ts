import { describe, expect, it } from 'vitest';
import { manylinuxTag } from '../../../scripts/manylinux.ts';

describe('the platform tag of a wheel', () => {
  it.each([
    [['GLIBC_2.3.4', 'GLIBC_2.9', 'GLIBC_2.28', 'CXXABI_1.3.11'], 'x64', 'manylinux_2_28_x86_64'],
    [['GLIBC_2.17', 'GLIBC_2.29'], 'x64', 'manylinux_2_31_x86_64'],
    [['GLIBC_2.28', 'GLIBCXX_3.4.29'], 'arm64', 'manylinux_2_34_aarch64'],
  ])('for %j on %s is %s', (versions, arch, tag) => {
    expect(manylinuxTag(versions, arch)).toBe(tag);
  });

  it.each(['GLIBC_2.99', 'GLIBC_PRIVATE', 'OPENSSL_3.0.0'])('is refused for %s', (version) => {
    expect(() => manylinuxTag(['GLIBC_2.28', version], 'x64')).toThrow(`has ${version}`);
  });

  it('is refused for an unknown processor', () => {
    expect(() => manylinuxTag(['GLIBC_2.28'], 'riscv64')).toThrow('riscv64');
  });
});
