// A webhook whose receiver is unreliable, and an operator who pauses, resumes and edits it, and redelivers its dead letters.
//
// It judges by the changes of transactions, and not by the outbox: each committed change of status arrives, and nothing else does.

import { type AppliedEntry, CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import type { EngineFeature } from '../../../../src/engine/replica/index.ts';
import {
  addWebhook,
  editWebhook,
  pauseWebhook,
  resumeWebhook,
  settleDeadLetters,
  webhookView,
} from '../../../../src/features/webhooks/commands.ts';
import type { WebhookReceiver } from '../../../../src/features/webhooks/delivery.ts';
import { webhooksEngine } from '../../../../src/features/webhooks/engine.ts';
import { WEBHOOKS, type Webhook } from '../../../../src/features/webhooks/outbox.ts';
import { WEBHOOK } from '../../../unit/features/webhooks/webhook.ts';
import type { Prng } from '../../prng.ts';
import type { ReplicaHost } from '../../replica-host.ts';
import type { Scenario, ScenarioWorld } from '../../scenario.ts';
import { InvariantViolated } from '../../violation.ts';

const BY = { actor: CLUSTER_ACTOR };

export class WebhookWatch implements Scenario {
  readonly stats = {
    'webhook.owed': 0,
    'webhook.arrived': 0,
    'webhook.failed': 0,
    'webhook.gone': 0,
    'webhook.changed': 0,
  };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #hook: Webhook;
  readonly #failProbability: number;
  readonly #committed = new Set<string>();
  readonly #owed = new Set<string>();
  #isAdded = false;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    this.#hook = {
      ...WEBHOOK,
      attemptsMax: random.pick([1, 3]),
      inflightMax: random.pick([2, 64]),
    };
    this.#failProbability = random.pick([0.05, 0.3, 0.9]);
  }

  start(): void {
    this.#world.time.after(this.#isAdded ? 1_000 : 200, () => {
      if (!this.#world.participants.faulty) return;
      const { replica, process } = this.#random.pick(this.#world.hosts);
      if (replica !== undefined && !process.paused) {
        if (this.#isAdded && this.#random.chance(0.7)) this.#change(replica);
        else this.#operate(replica);
      }
      this.start();
    });
  }

  applied({ changes }: AppliedEntry): void {
    for (const { gid, before, after } of changes) {
      if (after === undefined || after.state.status === before) continue;
      const change = `${gid} ${Math.floor(after.state.createTimeMs)} ${after.state.status}`;
      if (this.#committed.has(change))
        this.#fail(`${change} happens twice, so two events have one id`);
      this.#committed.add(change);
      if (!this.#isAdded) continue;
      this.#owed.add(change);
      this.stats['webhook.owed'] += 1;
    }
  }

  featureAt(host: ReplicaHost): EngineFeature {
    return webhooksEngine(({ url }) => this.#receiverAt(host, url));
  }

  #receiverAt({ process }: ReplicaHost, url: string): WebhookReceiver {
    const random = this.#random;
    return {
      close: () => undefined,
      send: (hook, { gid, createdMs, status }, done) => {
        const change = `${gid} ${createdMs} ${status}`;
        if (!this.#committed.has(change)) this.#fail(`${change} is sent, but was never committed`);
        if (hook.paused !== undefined) this.#fail(`${change} is sent during a pause`);
        if (hook.url !== url) this.#fail(`${change} is sent to the URL before an edit`);
        const { faulty } = this.#world.participants;
        // A request dies with its process.
        process.afterTrue(random.exponential(faulty ? random.pick([2, 2, 400]) : 2), () => {
          const fails = faulty && random.chance(this.#failProbability);
          this.stats[fails ? 'webhook.failed' : 'webhook.arrived'] += 1;
          if (!fails) this.#owed.delete(change);
          const status = random.chance(0.05) ? 410 : 503;
          const retryAfterMs = random.pick([0, 0, 0, 700]);
          if (fails && status === 410) this.stats['webhook.gone'] += 1;
          if (fails) done(`status ${status}`, { status, retryAfterMs });
          else done(undefined);
        });
      },
    };
  }

  missingAtEnd(): string | undefined {
    const replica = this.#world.hosts[0]?.replica;
    if (replica === undefined) return 'the first node is down';
    const { waiting, deadLetters } = webhookView(replica.admin.state, this.#hook);
    if (deadLetters > 0) this.#operate(replica);
    const hook = WEBHOOKS.get(replica.admin.state, this.#hook.name);
    if (hook?.paused !== undefined) void replica.admin.propose(resumeWebhook, hook, BY);
    if (this.#owed.size > 0)
      return `events that have not arrived: ${[...this.#owed].slice(0, 5).join(', ')}`;
    return waiting === 0 && deadLetters === 0
      ? undefined
      : `${waiting} events wait, and ${deadLetters} are dead`;
  }

  #change({ admin }: NonNullable<ReplicaHost['replica']>): void {
    const random = this.#random;
    const named = { id: this.#hook.id, name: this.#hook.name };
    const edit = {
      ...named,
      url: random.pick([WEBHOOK.url, 'https://other.example/']),
      attemptsMax: random.pick([1, 3]),
      inflightMax: random.pick([2, 64]),
    };
    const proposed = random.chance(0.4)
      ? admin.propose(editWebhook, edit, BY)
      : admin.propose(random.pick([pauseWebhook, resumeWebhook, resumeWebhook]), named, BY);
    void proposed.then(({ kind }) => {
      if (kind === 'done') this.stats['webhook.changed'] += 1;
    });
  }

  #operate({ admin }: NonNullable<ReplicaHost['replica']>): void {
    const { id, name } = this.#hook;
    if (this.#isAdded) {
      void admin.propose(settleDeadLetters, { id, name, action: 'redeliver' }, BY);
      return;
    }
    void admin.propose(addWebhook, this.#hook, BY).then((given) => {
      this.#isAdded ||= given.kind === 'done' || given.message.endsWith('already');
    });
  }

  #fail(message: string): void {
    this.#world.fail(new InvariantViolated('WEBHOOK', message));
  }
}
