// Removes secrets from a service's response, before it is stored or logged. Pure.

const REDACTED = '[redacted]';
/** Shorter texts occur in responses by chance, and replacing them would damage results. */
export const SECRET_LENGTH_MIN = 8;

/** The forms in which a service may echo these secrets, the longest first. */
export function encodingsOf(secrets: readonly string[]): readonly string[] {
  const encodings = secrets
    .flatMap(partsOf)
    .filter((part) => part.length >= SECRET_LENGTH_MIN)
    .flatMap((part) => {
      const json = JSON.stringify(part).slice(1, -1);
      const inUrl = encodeURIComponent(part);
      // The JSON escapes of PHP, and of Gson and .NET.
      const escaped = [
        json.replaceAll('/', '\\/'),
        json.replaceAll('=', '\\u003d'),
        json.replaceAll('+', '\\u002B'),
      ];
      const base64 = Buffer.from(part).toString('base64').replace(/=+$/, '');
      return [part, json, ...escaped, inUrl, base64];
    });
  return [...new Set(encodings)].sort((one, other) => other.length - one.length);
}

/**
 * The secret, and the parts of it that a service may echo: a token without its auth scheme (such as
 * `Bearer`), and decoded Basic credentials.
 */
function partsOf(secret: string): readonly string[] {
  const [, basic] = /^basic +(\S+)$/i.exec(secret) ?? [];
  const [user = '', ...rest] = Buffer.from(basic ?? '', 'base64')
    .toString()
    .split(':');
  const password = rest.join(':');
  // If there is a password, the user is only an account name, which results may need.
  return [secret, ...secret.split(/\s+/), password.length < SECRET_LENGTH_MIN ? user : password];
}

/**
 * Replaces the secrets in `text`. `encodings` comes from `encodingsOf`. A long response is
 * truncated, so a partial secret at its end is replaced too.
 */
export function redacted(text: string, encodings: readonly string[]): string {
  if (text.length < SECRET_LENGTH_MIN) return text;
  let result = text;
  for (const encoding of encodings) result = result.replaceAll(encoding, REDACTED);
  for (const encoding of encodings) {
    const start = encoding.slice(0, SECRET_LENGTH_MIN);
    let at = result.indexOf(start, result.length - encoding.length);
    while (at !== -1 && !encoding.startsWith(result.slice(at))) at = result.indexOf(start, at + 1);
    if (at !== -1) result = result.slice(0, at) + REDACTED;
  }
  return result;
}
