// A JSON object as an HTML form, with brackets for nested values as Stripe, PHP and Rails read
// them.

const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;
const LONE_SURROGATE = /[\ud800-\udfff]/gu;

export const FORM_TYPE = 'application/x-www-form-urlencoded';

/** Parses JSON with its numbers as strings, because a double could round their digits. */
export function parseKeepingDigits(json: string): unknown {
  return JSON.parse(
    json.replace(STRING_OR_NUMBER, (text) => (text.startsWith('"') ? text : `"${text}"`)),
  );
}

export function percentEncoded(text: string): string {
  return encodeURIComponent(text.replace(LONE_SURROGATE, '\ufffd'));
}

/** Encodes the JSON as a form. Null is an empty value. An empty object or array has no field. */
export function formOf(json: string): string {
  const fields: string[] = [];
  const add = (name: string, value: unknown): void => {
    if (typeof value === 'object' && value !== null) {
      for (const [key, inner] of Object.entries(value))
        add(name === '' ? key : `${name}[${key}]`, inner);
    } else {
      const text = typeof value === 'string' ? value : value === null ? '' : JSON.stringify(value);
      fields.push(`${percentEncoded(name)}=${percentEncoded(text)}`);
    }
  };
  add('', parseKeepingDigits(json));
  return fields.join('&');
}
