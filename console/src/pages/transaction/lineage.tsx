// The committed steps of a typed workflow, and the links to its parent and its other runs.

import { href } from '../../data/index.ts';
import { GidLink, Link, UntrustedText } from '../../ui/index.ts';
import { type Detail, nameOfStep, stuckChildren } from './model.ts';
import { committedOf } from './step-lines.ts';
import { useWords } from './words.ts';

export function Committed({ detail }: { detail: Detail }) {
  const words = useWords();
  const { earlierRuns, steps, children } = committedOf(detail);
  const [last, child] = [steps.at(-1), children.at(-1)];
  const sentences = [
    earlierRuns && words.runsStand,
    last && words.stands(steps.length, nameOfStep(last)),
    child && words.childrenStand(children.length, nameOfStep(child)),
  ].filter(Boolean);
  return (
    sentences.length > 0 && (
      <p>
        <span className="muted">{words.committed}</span>{' '}
        <UntrustedText text={[...sentences, words.staysDone].join(' ')} />
      </p>
    )
  );
}

/** A workflow with a stuck child is not stuck itself, but only waits. */
export function StuckChildren({ detail }: { detail: Detail }) {
  const words = useWords();
  const gids = stuckChildren(detail);
  if (gids[0] === undefined) return null;
  return (
    <p>
      <strong>{words.stuckChild}</strong> <GidLink gid={gids[0]} />
      {gids.length > 1 && ` ${words.andMore(gids.length - 1)}`}
    </p>
  );
}

export function Lineage({ detail }: { detail: Detail }) {
  const { parentGid, restartedAs, restartOf, run, runOf, earlierRuns = [] } = detail;
  const words = useWords();
  const olderCount = (earlierRuns.at(-1)?.run ?? 1) - 1;
  return (
    <>
      {parentGid !== undefined && (
        <p>
          <span className="muted">{words.parent}</span> <GidLink gid={parentGid} />
        </p>
      )}
      {restartOf !== undefined && (
        <p>
          <span className="muted">{words.restartOf}</span> <GidLink gid={restartOf} />
        </p>
      )}
      {restartedAs !== undefined && (
        <p>
          <span className="muted">{words.restartedAs}</span> <GidLink gid={restartedAs} />
        </p>
      )}
      {run !== undefined && (
        <nav className="one-runs small" aria-label={words.runs}>
          {runOf !== undefined && (
            <Link href={href('/transaction', { gid: runOf })}>{words.latestRun}</Link>
          )}
          <span aria-current="page">{words.run(run)}</span>
          {earlierRuns.map(({ run: earlier, gid }) => (
            <Link key={gid} href={href('/transaction', { gid })}>
              {words.run(earlier)}
            </Link>
          ))}
          {olderCount > 0 && <span className="muted">{words.olderRuns(olderCount)}</span>}
        </nav>
      )}
    </>
  );
}
