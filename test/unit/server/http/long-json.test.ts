import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  base64Pieces,
  type ChunkedText,
  LongValue,
  textPieces,
  viewText,
} from '../../../../src/server/http/long-json.ts';
import { requestSlice } from '../../../../src/server/http/pacing.ts';

const PIECE = 64 * 1024;
const whole = (text: ChunkedText): string => text.parts.join('');

describe('JSON text in pieces', () => {
  it('means the same, and shows no reserved word, wherever it is cut', () => {
    const unit = fc.constantFrom('FAILURE', 'ONGOING', '😀', '<', '\\', '"', 'é', '\n', 'x');
    fc.assert(
      fc.property(
        fc.array(unit, { minLength: 1, maxLength: 12 }),
        fc.integer({ min: PIECE - 14, max: PIECE + 2 }),
        (units, length) => {
          const text = 'a'.repeat(length) + units.join('') + 'b'.repeat(PIECE) + units.join('');
          const json = [...textPieces(text)].join('');
          expect(JSON.parse(json)).toBe(text);
          expect(json).not.toMatch(/FAILURE|ONGOING/);
        },
      ),
    );
  });

  it('keeps the order of the keys, and makes parts that are sent one by one', async () => {
    const long = 'é'.repeat(3 * PIECE);
    const view = {
      a: 1,
      b: LongValue.text(long),
      c: 'c',
      d: LongValue.list([{ e: 1 }, 2]),
      e: LongValue.texts(2, 2, (at) => String(at)),
    };
    const text = await viewText(view, Number.POSITIVE_INFINITY, requestSlice());
    const json = { a: 1, b: long, c: 'c', d: [{ e: 1 }, 2], e: ['0', '1'] };
    expect(JSON.parse(whole(text))).toEqual(json);
    expect(Object.keys(JSON.parse(whole(text)) as object)).toEqual(Object.keys(json));
    expect(text.length).toBe(whole(text).length);
    expect(text.parts.length).toBeGreaterThan(2);
  });

  it('leaves out long values that have no room, and names them', async () => {
    const view = { a: LongValue.text('x'.repeat(100)), b: LongValue.text('yes'), c: 0 };
    const text = await viewText(view, 50, requestSlice());
    expect(JSON.parse(whole(text))).toEqual({ b: 'yes', c: 0, omitted: ['a'] });
    const none = await viewText({ a: LongValue.text('<'.repeat(20)) }, 50, requestSlice());
    expect(whole(none)).toBe('{"omitted":["a"]}');
    expect(whole(await viewText({}, 50, requestSlice()))).toBe('{}');
  });
});

describe('bytes in base64', () => {
  it.each([0, 1, 2, 3, 49_151, 49_152, 49_153, 200_000])(
    'mean the same as in one piece, and show no reserved word: %i bytes',
    (length) => {
      // In base64 this is one word after the other, whatever the pieces.
      const words = Buffer.from('FAILUREONGOINGAA'.repeat(Math.ceil(length / 12)), 'base64');
      const bytes = words.subarray(0, length);
      const text = [...base64Pieces(bytes)].join('');
      expect(JSON.parse(text)).toBe(bytes.toString('base64'));
      expect(text).not.toMatch(/FAILURE|ONGOING/);
    },
  );
});
