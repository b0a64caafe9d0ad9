// A service is dead while a client keeps sending it sagas. It comes back only when an alert has named it and its backlog
// has been capped. Then every alert must end.

import { ALERTS, type Alert } from '../../../src/engine/admin/index.ts';
import type { AlertSender } from '../../../src/engine/alerts/index.ts';
import { targetNameOf } from '../../../src/engine/transaction/index.ts';
import { encodeMovement } from '../bank.ts';
import { inputOf } from '../plans.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import type { Scenario, ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';

const URL = 'http://dead.example/move';
const SUBMIT_GAP_MS = 400;
/** Sagas that may be accepted beyond the cap once the faults are over, while a new leader counts. */
const LATE_MAX = 25;

export class DeadService implements Scenario {
  readonly stats = { 'dead.accepted': 0, 'alerts.messages': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #unfinishedMax: number;
  /** Alerts whose opening has arrived, and whose end has not. */
  readonly #open = new Set<string>();
  readonly #ended = new Set<string>();
  #isAlerted = false;

  constructor(world: ScenarioWorld, random: Prng, unfinishedMax: number) {
    this.#world = world;
    this.#random = random;
    this.#unfinishedMax = unfinishedMax;
  }

  start(): void {
    const { client, participants } = this.#world;
    participants.deadUrls.add(URL);
    client.launch(async () => {
      await this.#fillBacklog();
      while (!this.#isAlerted) await client.pause(500);
      participants.deadUrls.delete(URL);
    });
  }

  missing(): string | undefined {
    if (!this.#isAlerted) return 'no alert names the dead service';
    const state = this.#world.faults.leader()?.replica?.admin.state;
    if (state === undefined) return 'there is no leader';
    const open = ALERTS.all(state).find(
      ({ id, endedMs }) => endedMs === null || this.#open.has(id),
    );
    return open && `no end of alert ${open.id} has arrived: ${open.summary}`;
  }

  senderAt(host: ReplicaHost): AlertSender {
    return {
      send: (alert, done) => {
        this.#requireCommitted(host, alert);
        host.process.afterTrue(this.#random.exponential(20), () => {
          if (this.#world.participants.faulty && this.#random.chance(0.3)) {
            done({ delivered: false, reason: 'status 500' });
            return;
          }
          this.#arrived(alert);
          done({ delivered: true });
        });
      },
    };
  }

  /** alerts/manager.ts L2. */
  #requireCommitted({ replica }: ReplicaHost, { id, message, target, errorKind }: Alert): void {
    const all = replica === undefined ? [] : ALERTS.all(replica.admin.state);
    if (!all.some((one) => one.id === id && one.message.sequence >= message.sequence))
      this.#world.fail(
        new InvariantViolated(
          'ALERT',
          `message ${message.sequence} of ${id} is sent, and not committed`,
        ),
      );
    const alike = all.filter(
      (one) => one.target === target && one.errorKind === errorKind && one.endedMs === null,
    );
    if (alike.length > 1)
      this.#world.fail(
        new InvariantViolated('ALERT', `two alerts are open for ${errorKind} at ${target}`),
      );
  }

  #arrived({ id, target, message }: Alert): void {
    this.stats['alerts.messages'] += 1;
    this.#world.note(0, 'alert', `${message.event} ${id} ${target}`);
    this.#isAlerted ||= target === targetNameOf(URL);
    if (message.event === 'end') {
      this.#open.delete(id);
      this.#ended.add(id);
    } else if (!this.#ended.has(id)) this.#open.add(id);
  }

  async #fillBacklog(): Promise<void> {
    const { client, oracle, participants } = this.#world;
    const gids: string[] = [];
    let lateCount = 0;
    for (;;) {
      await client.pause(SUBMIT_GAP_MS);
      const gid = `d${gids.length}`;
      const transaction = inputOf(gid, 'saga', {
        steps: [{ action: URL, compensate: '' }],
        payloads: [encodeMovement({ account: 0, amount: 0 })],
      });
      const { outcome } = await client.ask(
        { kind: 'submit', transaction, defaults: client.defaults },
        this.#random,
      );
      if (outcome?.kind !== 'applied') continue;
      const { result } = outcome;
      if (result.kind !== 'success') {
        const isFull =
          result.kind === 'error' &&
          result.code === 'OVERLOADED' &&
          gids.length >= this.#unfinishedMax;
        client.demand(isFull, gid, result, `submit number ${gids.length + 1} to a dead service`);
        return;
      }
      oracle.accepted(gid);
      this.stats['dead.accepted'] = gids.push(gid);
      if (!participants.faulty && gids.length > this.#unfinishedMax && ++lateCount > LATE_MAX)
        throw new InvariantViolated('P8', `${gids.length} sagas wait for a dead service`);
    }
  }
}
