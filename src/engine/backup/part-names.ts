// The names of the parts of incremental backups. Equal names have equal content.

const NAME = /^history-(\d{1,15})-[0-9a-f]{32}\.part$/;

export function partName(lastExpiryMs: number, hash: string): string {
  return `history-${lastExpiryMs}-${hash.slice(0, 32)}.part`;
}

/** When the last transaction in it expires. Undefined: it is not the name of a part. */
export function expiryOfPart(name: string): number | undefined {
  const digits = NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
