// Long variants of a test. The default CI sets ASSENT_VARIANTS=sample, and `.ci/run full` runs all.

/** All variants, or in a sample the first and the last `lastCount`. */
export function sampled<T>(variants: readonly T[], lastCount = 0): readonly T[] {
  if (process.env['ASSENT_VARIANTS'] !== 'sample') return variants;
  return variants.filter((_, at) => at === 0 || at >= variants.length - lastCount);
}
