import fc from 'fast-check';
import { expect, it } from 'vitest';
import { Admission } from '../../../../src/server/listener/admission.ts';
import { AdmissionTicket } from '../../../../src/server/listener/ticket.ts';

const LIMITS = { inflightRequestsMax: 2, inflightBytesMax: 1_000, waitingRequestsMax: 3 };

it('in any order of requests, the bounds hold and nothing leaks (P8)', () => {
  const action = fc.constantFrom('enter', 'enter', 'work', 'wait', 'leave');
  fc.assert(
    fc.property(fc.array(fc.tuple(action, fc.nat()), { minLength: 20, maxLength: 40 }), (steps) => {
      const admission = new Admission(LIMITS);
      const tickets: AdmissionTicket[] = [];
      for (const [name, number] of steps) {
        const at = number % tickets.length;
        if (name === 'leave') tickets.splice(at, 1)[0]?.leave(0);
        else if (name !== 'enter') tickets[at]?.[name]('admission');
        else if (admission.enter('admission')) tickets.push(new AdmissionTicket(admission, 'slot'));
        else if (admission.enterOverflow(0))
          tickets.push(new AdmissionTicket(admission, { bodyBytes: 0 }));
        expect(admission.requests + admission.waiting).toBe(tickets.length);
        // Two slots, and an overflow of the three waiting slots and its reserve.
        expect([admission.waiting <= 3, admission.requests <= 6]).toEqual([true, true]);
      }
      for (const ticket of tickets) ticket.leave(0);
      expect([admission.requests, admission.waiting]).toEqual([0, 0]);
      expect([1, 2, 3].map(() => admission.enter('admission'))).toEqual([true, true, false]);
    }),
  );
});

it('the overflow takes only small requests of a known size', () => {
  const admission = new Admission(LIMITS);
  const sizes = [65_537, Number.NaN, 65_536];
  expect(sizes.map((bytes) => admission.enterOverflow(bytes))).toEqual([false, false, true]);
});

it('uploads that stall in the overflow cannot take the bytes of the others', () => {
  const admission = new Admission({ inflightRequestsMax: 100, inflightBytesMax: 8_000 });
  expect([500, 500, 1].map((bytes) => admission.enterOverflow(bytes))).toEqual([true, true, false]);
  new AdmissionTicket(admission, { bodyBytes: 500 }).wait();
  expect(admission.enterOverflow(1)).toBe(true);
});

it('a waiting request does not get the bytes that are reserved for aborts', () => {
  const admission = new Admission(LIMITS);
  admission.tryReserveBytes(1_001, 'progress');
  expect(admission.enterWaiting()).toBe(false);
});

it('by default, four requests may wait for each slot', () => {
  expect(new Admission({ ...LIMITS, waitingRequestsMax: 0 }).waitingMax).toBe(8);
});

it('a request that leaves the overflow for a slot gives its share of the bytes back', () => {
  const admission = new Admission({ inflightRequestsMax: 100, inflightBytesMax: 8_000 });
  expect([1_000, 1].map((bytes) => admission.enterOverflow(bytes))).toEqual([true, false]);
  new AdmissionTicket(admission, { bodyBytes: 1_000 }).work('admission');
  expect(admission.enterOverflow(1)).toBe(true);
});
