// The seam between a node and its features (src/features). CONTRIBUTING.md shows how to add one.

import type { Registry } from 'prom-client';
import type { Recovery } from '../../engine/backup/index.ts';
import type { EngineFeature, LocalReplica } from '../../engine/replica/index.ts';
import type { ReadableState } from '../../engine/state/index.ts';
import type { LiveSettings } from '../config/index.ts';
import type { Egress } from '../egress/index.ts';
import type { RequestWrapper } from '../listener/request-wrapper.ts';
import type { NodeLog } from '../logging/logger.ts';
import type { Directory } from '../participants/discovery/directory.ts';
import type { Certificates } from '../tls/index.ts';
import type { Handlers, TokenDependent } from './call.ts';
import type { ProblemSource } from './problems/source.ts';

/**
 * What the node provides to a feature. Do not call these while the feature is being created: the
 * replica (this node's log and state) is not open yet.
 */
export interface FeatureDeps {
  readonly settings: LiveSettings;
  readonly egress: Egress;
  readonly certificates: Certificates;
  readonly logger: NodeLog;
  /** A feature registers its own metrics here. */
  readonly registry: Registry;
  readonly version: string;
  /** Whether the node runs in a container, where `localhost` means the host. */
  readonly dockerHost: boolean;
  /** Undefined until the replica is open. */
  readonly replica: () => LocalReplica | undefined;
  readonly recovery: () => Recovery | undefined;
  readonly isReady: () => boolean;
}

/** A gauge that is read once the replica is open, usually from the replicated state. */
export interface StateGauge {
  readonly name: string;
  readonly help: string;
  readonly labelName?: string;
  /** With a label, the values by label. */
  read(state: ReadableState): number | Readonly<Record<string, number>>;
}

export interface Feature extends EngineFeature, TokenDependent {
  /** Handlers for endpoints of the admin API (src/contract). */
  readonly routes?: Partial<Handlers>;
  /** The node registers them, so that the test kit can have the feature without a metrics library. */
  readonly gauges?: readonly StateGauge[];
  /** What it adds to the list of what needs an operator. */
  readonly problems?: readonly ProblemSource[];
  /** At most one feature has this. */
  readonly wrapRequest?: RequestWrapper;
  /** Service discovery for the URLs of branches. */
  readonly directory?: Directory;
  /** Called before the replica opens. */
  start?(): Promise<void>;
  /** Called when the replica is open. */
  opened?(): Promise<void>;
  /** Called when a graceful shutdown begins. The node still serves requests. */
  drain?(): Promise<void>;
  /** Called when the replica has stopped. */
  close?(): Promise<void>;
}
