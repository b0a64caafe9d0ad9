import fc from 'fast-check';
import { expect, it } from 'vitest';
import { RequestHeads } from '../../../../src/server/participants/http/http1-connection.ts';

it('the head of a request does not depend on the requests before it', () => {
  const header = fc.tuple(
    fc.constantFrom('Host', 'Assent-Signature', 'not a name'),
    fc.constantFrom('', 'a', 'bb', 'c\r\nX: 1'),
  );
  const headers = fc.array(header, { maxLength: 2 }).map((pairs) => pairs.flat());
  fc.assert(
    fc.property(fc.array(headers, { minLength: 20, maxLength: 40 }), (requests) => {
      const heads = new RequestHeads('bank');
      for (const one of requests) {
        const alone = new RequestHeads('bank').make('POST', '/', one, 0);
        expect(heads.make('POST', '/', one, 0)).toEqual(alone);
      }
    }),
  );
});
