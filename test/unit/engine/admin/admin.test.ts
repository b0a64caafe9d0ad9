// Admin commands, the audit log that they write, and the collections in which such things are kept.

import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { AUDIT_LOG, SETTINGS_HISTORY } from '../../../../src/engine/admin/index.ts';
import type { Actor } from '../../../../src/engine/commands/index.ts';
import { Catalog, Journal } from '../../../../src/engine/state/collections.ts';
import { collectionOfKey, stateKey } from '../../../../src/engine/state/index.ts';
import { MemoryState, Replica, START_MS } from '../machine/fixtures.ts';

const actor: Actor = { method: 'jwt', name: 'Zoë', roles: ['admin'], address: '10.0.0.9' };

function directive(name: string, input: unknown) {
  return { kind: 'directive', name, input: JSON.stringify(input), actor, reason: 'why' } as const;
}

const DEBUG = directive('changeSettings', { basedOn: 0, values: { 'logging.level': 'debug' } });

describe('an admin command', () => {
  it('leaves a record whose hash covers who, what, when, from where, before and after', () => {
    const replica = new Replica();
    replica.operate(DEBUG);
    const canonical =
      '{"action":"settings.change","actor":{"address":"10.0.0.9","method":"jwt","name":"Zoë","roles":["admin"]},' +
      '"after":{"logging.level":"debug"},"before":{"logging.level":null},"index":2,"nodeId":1,"outcome":"done",' +
      `"previousHash":"","reason":"why","seq":1,"subject":"logging.level","timeMs":${START_MS}}`;
    const hash = createHash('sha256').update(canonical).digest('hex');
    expect(AUDIT_LOG.newest(replica.state)).toEqual({ ...(JSON.parse(canonical) as object), hash });
    replica.operate(directive('note', { action: 'backup.save', subject: '' }));
    expect(AUDIT_LOG.newest(replica.state)).toMatchObject({ seq: 2, previousHash: hash });
  });

  it('is executed and recorded once when it reaches a second leader, and gets the same answer', () => {
    const replica = new Replica();
    const opId = { nodeId: 1, bootId: 1, seq: 1 };
    const command = { kind: 'operation', opId, lowestOpenSeq: 1, request: DEBUG } as const;
    const first = replica.apply(command).operations;
    replica.term += 1;
    expect(replica.apply(command).operations).toEqual(first);
    expect(AUDIT_LOG.bounds(replica.state).last).toBe(1);
  });

  it('does not change settings that somebody else has changed since they were checked', () => {
    const replica = new Replica();
    replica.operate(DEBUG);
    const late = directive('changeSettings', { basedOn: 0, values: { 'logging.level': 'warn' } });
    expect(replica.operate(late)).toMatchObject({ kind: 'error', code: 'NOT_POSSIBLE' });
    expect(SETTINGS_HISTORY.newest(replica.state)?.values).toEqual({ 'logging.level': 'debug' });
  });

  it.each(['newer', 'toString'])('is refused if the leader knows no "%s"', (name) => {
    expect(new Replica().operate(directive(name, {}))).toMatchObject({ code: 'NOT_POSSIBLE' });
  });

  it('leaves a short record, however long its texts are', () => {
    const replica = new Replica();
    const long = '€'.repeat(50_000);
    replica.operate(directive('note', { action: 'a', subject: long, before: [long], after: long }));
    expect(Buffer.byteLength(JSON.stringify(AUDIT_LOG.newest(replica.state)))).toBeLessThan(20_000);
  });
});

describe('a full collection', () => {
  it('takes no new name if it is a catalog, but still takes changes', () => {
    const state = new MemoryState();
    const catalog = new Catalog<number>('c', 2);
    const taken = ['', 'ü', 'third', 'ü'].map((name, at) => catalog.put(state, name, at));
    expect(taken).toEqual([true, true, false, true]);
    catalog.delete(state, '');
    expect(catalog.put(state, 'third', 4)).toBe(true);
    expect([catalog.all(state), catalog.get(state, '')]).toEqual([[3, 4], undefined]);
  });

  it('loses its oldest record if it is a journal', () => {
    const state = new MemoryState();
    const journal = new Journal<number>('j', 2);
    for (let count = 0; count < 3; count += 1) journal.append(state, (seq) => seq * 10);
    expect(journal.bounds(state)).toEqual({ first: 2, last: 3 });
    expect([1, 2, 3].map((seq) => journal.get(state, seq))).toEqual([undefined, 20, 30]);
    expect([...state.values.keys(), stateKey('j')].map(collectionOfKey)).toEqual([
      'j',
      'j',
      'j',
      undefined,
    ]);
  });
});
