import {
  ArrowLeftRight,
  Bell,
  CalendarClock,
  CirclePause,
  Gauge,
  Inbox,
  KeyRound,
  ListChecks,
  LockKeyhole,
  Network,
  Radio,
  ScrollText,
  Server,
  SlidersHorizontal,
  TriangleAlert,
  Webhook,
} from 'lucide-react';
import { useId } from 'react';
import { useLocation } from 'wouter';
import { Link, useShortcut } from '../ui/index.ts';
import { useFormat } from '../words/index.ts';
import { useWords } from './words.ts';

const GROUPS = [
  [
    { name: 'overview', key: 'o', icon: Gauge },
    { name: 'transactions', key: 't', icon: ArrowLeftRight },
    { name: 'stuck', key: 's', icon: TriangleAlert },
    { name: 'pauses', key: 'z', icon: CirclePause },
    { name: 'jobs', key: 'j', icon: ListChecks },
    { name: 'schedules', key: 'h', icon: CalendarClock },
    { name: 'keys', key: 'k', icon: LockKeyhole },
  ],
  [
    { name: 'targets', key: 'r', icon: Server },
    { name: 'queues', key: 'q', icon: Inbox },
    { name: 'alerts', key: 'a', icon: Bell },
    { name: 'topics', key: 'p', icon: Radio },
    { name: 'webhooks', key: 'w', icon: Webhook },
  ],
  [
    { name: 'cluster', key: 'c', icon: Network },
    { name: 'settings', key: 'e', icon: SlidersHorizontal },
    { name: 'audit', key: 'u', icon: ScrollText },
    { name: 'access', key: 'x', icon: KeyRound },
  ],
] as const;

function Entry({
  entry,
  count,
  onChoose,
}: {
  entry: (typeof GROUPS)[number][number];
  count: number;
  onChoose?: () => void;
}) {
  const [words, format, countId] = [useWords(), useFormat(), useId()];
  const [path, navigate] = useLocation();
  const href = entry.name === 'overview' ? '/' : `/${entry.name}`;
  useShortcut(`g ${entry.key}`, () => navigate(href), words.goTo(words.pages[entry.name]));
  // A detail page, such as /job, highlights its list page.
  const current = path === href ? 'page' : `${path}s` === href || undefined;
  return (
    <li>
      <Link
        href={href}
        aria-current={current}
        aria-describedby={count > 0 ? countId : undefined}
        onClick={onChoose}
      >
        <entry.icon />
        {words.pages[entry.name]}
        {count > 0 && (
          <span id={countId} className="badge" data-tone="warn" aria-hidden>
            {format.number(count)}
          </span>
        )}
      </Link>
    </li>
  );
}

export function Navigation({
  stuckCount,
  onChoose,
}: {
  stuckCount: number;
  onChoose?: () => void;
}) {
  const words = useWords();
  return (
    <nav className="navigation" aria-label={words.navigation}>
      {GROUPS.map((group) => (
        <ul key={group[0].name}>
          {group.map((entry) => (
            <Entry
              key={entry.name}
              entry={entry}
              count={entry.name === 'stuck' ? stuckCount : 0}
              onChoose={onChoose}
            />
          ))}
        </ul>
      ))}
    </nav>
  );
}
