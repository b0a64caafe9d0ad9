// Lets a preset correct its request without changing the fingerprint by which a replay recognizes
// the step. Workers of different releases can then replay each other's steps. Pure.

type Fields = Readonly<Record<string, unknown>>;

/** Global, because a program may have two copies of the SDK. It survives a spread, but not JSON. */
const DIFFERENCES = Symbol.for('assent.fingerprintedFields');

/** Returns `sent`, which a fingerprint takes for `fingerprinted`. Later changes to it still count. */
export function fingerprintedAs(sent: Fields, fingerprinted: Fields): Fields {
  const differences = Object.keys({ ...sent, ...fingerprinted })
    .filter((name) => sent[name] !== fingerprinted[name])
    .map((name): [string, unknown] => [name, fingerprinted[name]]);
  return { ...sent, [DIFFERENCES]: Object.fromEntries(differences) };
}

/** Undefined: the payload is fingerprinted as it is sent. */
export function fingerprintedPayload(payload: unknown): Fields | undefined {
  if (typeof payload !== 'object' || payload === null || !(DIFFERENCES in payload))
    return undefined;
  return { ...payload, ...(payload[DIFFERENCES] as Fields) };
}
