// A node without data on a loopback port, greeted as a member of a cluster would do it.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Identity } from '../../../../src/engine/log/index.ts';
import { dial } from '../../../../src/server/peer/dialer.ts';
import { encodeHello } from '../../../../src/server/peer/handshake.ts';
import {
  DEFAULT_PEER_LIMITS,
  JoinListener,
  plainTcp,
  probe,
} from '../../../../src/server/peer/index.ts';
import { freePort } from '../../../support/free-ports.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const SELF = { birthId: 'new', clusterVersionMax: 2, expect: 0 };
const FOUNDER = { nodeId: 1, birthId: 'founder' };
const FOUNDING = { voters: [FOUNDER], version: 2 };
const HELLO = {
  ...FOUNDER,
  clusterId: 'c',
  bootId: 1,
  lane: 'control',
  toNodeId: 2,
  founding: FOUNDING,
} as const;

const secrets = () => ({ keys: ['shared'], allowsUnsealed: false });

/** The identities that the node takes when one is offered for this birth id. */
async function offer(toBirthId: string, formerClusterId?: string): Promise<readonly Identity[]> {
  const deps = { sockets: plainTcp(), clock: new ManualClock(), limits: DEFAULT_PEER_LIMITS };
  const address = { host: '127.0.0.1', port: await freePort() };
  const taken: Identity[] = [];
  const room = new JoinListener(
    deps,
    { ...SELF, formerClusterId },
    {
      secretsFor: secrets,
      admitted: (identity) => {
        taken.push(identity);
        room.close();
      },
    },
  );
  onTestFinished(() => room.close());
  await room.listen(address);
  const hello = () => encodeHello({ ...HELLO, toBirthId });
  const validate = () => expect.unreachable('a node that waits welcomes nobody');
  await new Promise((ended) => {
    dial(deps, { ...address, hello, validate, secrets }, { opened: ended, failed: ended });
  });
  return taken;
}

describe('a node that waits', () => {
  it('takes the identity that is meant for its birth id', async () => {
    expect(await offer('new')).toEqual([
      { clusterId: 'c', nodeId: 2, birthId: 'new', ...FOUNDING, isIdAssigned: true },
    ]);
  });

  it('after a removal, takes one only from its own cluster', async () => {
    expect(await offer('new', 'another')).toEqual([]);
    expect(await offer('new', 'c')).toHaveLength(1);
  });

  it('has met a cluster when a member greets it, but not a founder or a stranger', async () => {
    const deps = { sockets: plainTcp(), clock: new ManualClock(), limits: DEFAULT_PEER_LIMITS };
    const address = { host: '127.0.0.1', port: await freePort() };
    const metCluster = vi.fn();
    const room = new JoinListener(deps, SELF, {
      secretsFor: secrets,
      admitted: vi.fn(),
      metCluster,
    });
    onTestFinished(() => room.close());
    await room.listen(address);
    const greet = (key: string) =>
      new Promise((ended) => {
        const hello = () => encodeHello({ ...HELLO, toBirthId: 'wiped' });
        const validate = () => expect.unreachable('a node that waits welcomes nobody');
        const own = () => ({ keys: [key], allowsUnsealed: false });
        dial(deps, { ...address, hello, validate, secrets: own }, { opened: ended, failed: ended });
      });
    expect(await probe(deps, address, secrets())).toMatchObject({ kind: 'waiting' });
    await greet('another');
    expect(metCluster).not.toHaveBeenCalled();
    await greet('shared');
    expect(metCluster).toHaveBeenCalledOnce();
  });

  it('does not take that of the node which was at its address before', async () => {
    expect(await offer('wiped')).toEqual([]);
  });
});
