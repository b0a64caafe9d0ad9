import type { Bug } from '../bugs.ts';
import type { Edit } from '../lib/sdks.ts';
import type { Command } from '../lib/service.ts';
import type { Tier } from '../lib/tiers.ts';

/** What the suite knows about one SDK. */
export interface SdkEntry {
  readonly tier: Tier;
  /** Builds its test service in a new folder under `folder`. Only that build sees `edit`. */
  build(folder: string, edit?: Edit): Promise<Command>;
  readonly bugs: readonly Bug[];
}
