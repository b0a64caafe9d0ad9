import { expect, it } from 'vitest';
import {
  ResponseMemory,
  ResponseText,
} from '../../../../../src/server/participants/http/response-text.ts';

const BEGINNING_BYTES = 100;

function answerOf(
  pieces: readonly string[],
  how: { readonly whole?: boolean; readonly memory?: ResponseMemory } = {},
): ResponseText {
  const memory = how.memory ?? new ResponseMemory(1 << 20);
  const answer = new ResponseText(memory, BEGINNING_BYTES, how.whole === true);
  for (const piece of pieces) expect(answer.add(Buffer.from(piece))).toBe(true);
  return answer;
}

function inPieces(text: string, length: number): readonly string[] {
  return Array.from({ length: Math.ceil(text.length / length) }, (_, at) =>
    text.slice(at * length, (at + 1) * length),
  );
}

it.each([1, 2, 5, 6, 7, 8, 64, 1_000])(
  'a reserved word is found wherever it stands, in pieces of %i bytes',
  (pieceBytes) => {
    for (const word of ['ONGOING', 'FAILURE'] as const) {
      for (const at of [0, 90, 93, 96, 99, 100, 101, 500]) {
        const text = `${'x'.repeat(at)}${word}${'x'.repeat(50)}`;
        const answer = answerOf(inPieces(text, pieceBytes));
        expect([at, answer.includes(word)]).toEqual([at, true]);
        expect(answer.includes(word === 'ONGOING' ? 'FAILURE' : 'ONGOING')).toBe(false);
      }
    }
  },
);

it('a word that never stands there is not found, however often it begins', () => {
  const answer = answerOf(inPieces('FAILURONGOIN'.repeat(100), 7));
  expect(answer.includes('FAILURE') || answer.includes('ONGOING')).toBe(false);
});

it('of a long answer only the beginning is kept, unless it is needed whole', () => {
  const text = inPieces('0123456789'.repeat(100), 33);
  expect(answerOf(text).toString()).toBe('0123456789'.repeat(10));
  expect(answerOf(text, { whole: true }).toString()).toBe('0123456789'.repeat(100));
});

it('keeps none of the bytes that it was given, which may be overwritten', () => {
  const answer = answerOf([]);
  const bytes = Buffer.from('SUCCESS');
  answer.add(bytes);
  bytes.fill('x');
  expect(answer.toString()).toBe('SUCCESS');
});

it('takes no more memory than all answers have together, and gives all of it back', () => {
  const memory = new ResponseMemory(250);
  const first = answerOf(['x'.repeat(200), 'x'.repeat(100)], { whole: true, memory });
  const second = answerOf(['x'.repeat(90)], { whole: true, memory });
  expect(second.add(Buffer.from('x'.repeat(61)))).toBe(false);
  expect(second.add(Buffer.from('x'.repeat(60)))).toBe(true);
  first.drop();
  second.drop();
  answerOf(['x'.repeat(200), 'x'.repeat(900)], { memory });
  expect(memory.reserve(250)).toBe(true);
  expect(memory.reserve(1)).toBe(false);
});

it('a short answer always has room', () => {
  const memory = new ResponseMemory(0);
  expect(answerOf(['FAIL', 'URE'], { whole: true, memory }).toString()).toBe('FAILURE');
});
