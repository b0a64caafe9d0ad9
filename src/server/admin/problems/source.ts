// How the engine and the features join the list of what needs an operator. The CLI, the console,
// the alerts and the metrics show a new source's entries without a change.

import { messageOf } from '../../../base/errors.ts';
import type { ResponseOf } from '../../../contract/index.ts';
import type { LocalReplica } from '../../../engine/replica/index.ts';

type Listed = ResponseOf<'GET /v1/problems'>['problems'][number];

export interface Problem extends Pick<Listed, 'kind' | 'severity' | 'message'> {
  readonly subject?: string | undefined;
  readonly gids?: readonly string[] | undefined;
}

export interface Report {
  /** The state of the whole area, in a few sentences. */
  readonly message: string;
  readonly problems: readonly Problem[];
}

export interface AreaReport extends Report {
  readonly area: Listed['area'];
}

export interface ProblemSource {
  readonly area: Listed['area'];
  /** Undefined: the feature is not in use. Every viewer sees the texts, and a kind labels a metric. */
  check(replica: LocalReplica): Report | undefined | Promise<Report | undefined>;
}

export const CHECK_FAILED = 'check_failed';
const MESSAGES_MAX = 5;

export function isSevere({ severity }: Pick<Problem, 'severity'>): boolean {
  return severity === 'problem';
}

export function countText(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Joins the first messages of the highest severity. */
export function summaryOf(problems: readonly Problem[]): string {
  const worst = problems.some(isSevere) ? problems.filter(isSevere) : problems;
  const messages = worst.slice(0, MESSAGES_MAX).map(({ message }) => message);
  const more = worst.length - messages.length;
  return [...messages, ...(more > 0 ? [`And ${more} more.`] : [])].join(' ');
}

export function reportOf(problems: readonly Problem[], okMessage: string): Report {
  return { problems, message: summaryOf(problems) || okMessage };
}

/** A source that fails is a problem itself, and hides no other. */
export async function checkAll(
  sources: readonly ProblemSource[],
  replica: LocalReplica,
): Promise<readonly AreaReport[]> {
  const check = async (source: ProblemSource): Promise<readonly AreaReport[]> => {
    const { area } = source;
    try {
      const report = await source.check(replica);
      return report === undefined ? [] : [{ area, ...report }];
    } catch (error) {
      const message = `The ${area} could not be checked: ${messageOf(error)}.`;
      return [{ area, message, problems: [{ kind: CHECK_FAILED, severity: 'problem', message }] }];
    }
  };
  return (await Promise.all(sources.map(check))).flat();
}
