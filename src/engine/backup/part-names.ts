// The file names of backup parts. A part is a file of finished transactions that incremental
// backups refer to instead of including it (incremental.ts). Equal names mean equal content.

const NAME = /^history-(\d{1,15})-[0-9a-f]{32}\.part$/;

export function partName(lastExpiryMs: number, hash: string): string {
  return `history-${lastExpiryMs}-${hash.slice(0, 32)}.part`;
}

/** When the retention of the part's last transaction ends. Undefined if `name` is not a part's. */
export function expiryOfPart(name: string): number | undefined {
  const digits = NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
