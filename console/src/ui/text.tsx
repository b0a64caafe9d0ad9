import { href, useNow } from '../data/index.ts';
import { useFormat } from '../words/index.ts';
import { Link } from './button.tsx';
import { visible, visibleName } from './escaping.ts';
import { useWords } from './words.ts';

const NOTHING = <span className="muted">–</span>;

/** Untrusted text from a client, a service or another operator. */
export function UntrustedText({
  text,
  mono,
  block,
  truncate,
}: {
  text: string;
  mono?: boolean;
  block?: boolean;
  truncate?: boolean;
}) {
  const shown = mono && !block ? visibleName(text) : visible(text, block);
  if (block)
    return (
      <pre className="untrusted-block" translate="no">
        {shown}
      </pre>
    );
  const className = `untrusted${mono ? ' mono' : ''}${truncate ? ' truncate' : ''}`;
  return (
    <bdi className={className} dir="ltr" translate="no" title={truncate ? shown : undefined}>
      {shown}
    </bdi>
  );
}

/** A message from a node. It is in English, and may quote untrusted text. */
export function ServerText({ text }: { text: string }) {
  return (
    <span className="untrusted" lang="en">
      {visible(text)}
    </span>
  );
}

export function GidLink({ gid }: { gid: string }) {
  return (
    <Link href={href('/transaction', { gid })}>
      <UntrustedText text={gid} mono />
    </Link>
  );
}

export function TargetLink({ target }: { target: string | null }) {
  if (!target) return NOTHING;
  return (
    <Link href={href('/target', { name: target })}>
      <UntrustedText text={target} mono />
    </Link>
  );
}

export function Duration({ ms }: { ms: number | null }) {
  const format = useFormat();
  return ms === null ? NOTHING : <span className="nowrap">{format.duration(ms)}</span>;
}

export function Time({ ms, absolute }: { ms: number | null; absolute?: boolean }) {
  const [words, format, nowMs] = [useWords(), useFormat(), useNow()];
  if (ms === null) return NOTHING;
  const distanceMs = Math.abs(ms - nowMs);
  const stepMs = distanceMs < 60_000 ? 1_000 : 60_000;
  const distance = format.duration(distanceMs - (distanceMs % stepMs));
  const relative =
    distanceMs < 2_000 ? words.now : (ms < nowMs ? words.ago : words.within)(distance);
  return (
    <time
      className="nowrap"
      dateTime={new Date(ms).toJSON()}
      title={absolute ? relative : format.time(ms)}
    >
      {absolute ? format.time(ms) : relative}
    </time>
  );
}

/** A time in the zone that it was planned in, and in the user's if that differs. */
export function ZonedTime({ ms, timeZone }: { ms: number; timeZone: string | null }) {
  const format = useFormat();
  const planned = format.time(ms, timeZone ?? undefined);
  if (planned === format.time(ms)) return <Time ms={ms} absolute />;
  return (
    <span>
      <span className="nowrap">{planned}</span>{' '}
      <span className="muted small nowrap">
        (<Time ms={ms} absolute />)
      </span>
    </span>
  );
}
