import { ChevronLeft, Inbox, type LucideIcon } from 'lucide-react';
import { type ReactNode, useEffect, useId, useRef } from 'react';
import { ProgressBar } from 'react-aria-components';
import { Link } from './button.tsx';
import { visible } from './escaping.ts';
import { TONE_ICONS, type Tone } from './status.tsx';

interface PageProps {
  readonly title: string;
  /** The heading is shown instead of the title. */
  readonly heading?: ReactNode;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  readonly back?: { readonly href: string; readonly label: string };
  readonly children?: ReactNode;
}

/** The first page leaves the focus where the browser puts it, before the skip link. */
let shownAddress = location.href;

export function Page({ title, heading, description, actions, back, children }: PageProps) {
  const h1 = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    document.title = `${visible(title)} · Assent`;
  }, [title]);
  useEffect(() => {
    const isTaken = document.activeElement?.closest('main *, [role=dialog]');
    if (shownAddress !== location.href && !isTaken) h1.current?.focus();
    shownAddress = location.href;
  }, []);
  return (
    <div className="page">
      <div className="page-head">
        <div className="page-title">
          {back && (
            <Link href={back.href} className="page-back">
              <ChevronLeft />
              {back.label}
            </Link>
          )}
          <h1 ref={h1} tabIndex={-1}>
            {heading ?? visible(title)}
          </h1>
          {description && <div className="muted">{description}</div>}
        </div>
        {actions && <div className="row">{actions}</div>}
      </div>
      {children}
    </div>
  );
}

export function Card({
  title,
  actions,
  flush,
  children,
}: {
  title?: ReactNode;
  actions?: ReactNode;
  flush?: boolean;
  children?: ReactNode;
}) {
  const id = useId();
  return (
    <section className="card" aria-labelledby={title ? id : undefined}>
      {(title ?? actions) && (
        <div className="card-head">
          {title && <h2 id={id}>{title}</h2>}
          {actions && <div className="row">{actions}</div>}
        </div>
      )}
      <div className={flush ? 'card-flush' : 'card-body'}>{children}</div>
    </section>
  );
}

export function Facts({
  items,
}: {
  items: readonly (readonly [string, ReactNode] | false | null | undefined)[];
}) {
  return (
    <dl className="facts">
      {items.map(
        (item) =>
          item && (
            <div key={item[0]}>
              <dt>{item[0]}</dt>
              <dd>{item[1]}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

export function Stat({
  label,
  value,
  hint,
  href,
  tone,
}: {
  label: string;
  value: ReactNode;
  hint?: ReactNode;
  href?: string;
  tone?: Tone;
}) {
  const Icon = tone && TONE_ICONS[tone];
  const content = (
    <>
      <span className="stat-label">
        {label}
        {Icon && <Icon />}
      </span>
      <span className="stat-value">{value}</span>
      {hint && <span className="muted small">{hint}</span>}
    </>
  );
  if (href === undefined)
    return (
      <div className="stat" data-tone={tone}>
        {content}
      </div>
    );
  return (
    <Link href={href} className="stat" data-tone={tone}>
      {content}
    </Link>
  );
}

export function Notice({
  tone,
  title,
  action,
  children,
}: {
  tone: Tone;
  title?: ReactNode;
  action?: ReactNode;
  children?: ReactNode;
}) {
  const Icon = TONE_ICONS[tone];
  return (
    <div className="notice" data-tone={tone}>
      <Icon />
      <div className="notice-text">
        {title && <strong>{title}</strong>}
        {children && <div>{children}</div>}
      </div>
      {action}
    </div>
  );
}

export function Empty({
  title,
  icon: Icon = Inbox,
  children,
}: {
  title: string;
  icon?: LucideIcon;
  children?: ReactNode;
}) {
  return (
    <div className="empty">
      <Icon />
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

export function Progress({
  label,
  value,
  max,
  tone = 'info',
}: {
  label: string;
  value: number;
  max: number;
  tone?: Tone;
}) {
  const percent = max === 0 ? 100 : Math.min(100, (100 * value) / max);
  return (
    <ProgressBar className="progress" aria-label={label} value={percent} data-tone={tone}>
      <div style={{ width: `${percent}%` }} />
    </ProgressBar>
  );
}
