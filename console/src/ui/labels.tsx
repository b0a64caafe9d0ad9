// The name and the labels of a transaction. Each links to the list that is filtered by it.

import { href } from '../data/index.ts';
import { Link } from './button.tsx';
import { UntrustedText } from './text.tsx';

/** The filter that a click narrows. */
type Within = NonNullable<Parameters<typeof href>[1]> & {
  readonly labels?: readonly string[] | undefined;
};

export function NameLink({ name, within }: { name: string; within?: Within }) {
  return (
    <Link className="name-link" href={href('/transactions', { ...within, name })}>
      <UntrustedText truncate text={name} />
    </Link>
  );
}

export function LabelLinks(props: { labels: Readonly<Record<string, string>>; within?: Within }) {
  const { labels, within } = props;
  return Object.entries(labels)
    .map((pair) => pair.join('='))
    .map((label) => (
      <Link
        key={label}
        className="label-link"
        href={href('/transactions', {
          ...within,
          labels: [...new Set([...(within?.labels ?? []), label])],
        })}
      >
        <UntrustedText truncate text={label} />
      </Link>
    ));
}
