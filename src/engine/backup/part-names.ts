// The names of the parts of incremental backups. Equal names have equal content.

const NAME = /^history-(\d{1,15})-[0-9a-f]{32}\.part$/;

export function partName(lastExpiryMs: number, hash: string): string {
  return `history-${lastExpiryMs}-${hash.slice(0, 32)}.part`;
}

/** The expiry of a part's last transaction. Undefined if `name` is not that of a part. */
export function expiryOfPart(name: string): number | undefined {
  const digits = NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
