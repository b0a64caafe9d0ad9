import {
  Ban,
  CircleCheck,
  CircleDashed,
  CircleDot,
  CirclePause,
  CircleSlash,
  CircleX,
  Clock,
  Crown,
  Hourglass,
  Info,
  type LucideIcon,
  Moon,
  Repeat,
  TriangleAlert,
  Undo2,
} from 'lucide-react';
import type { ReactNode } from 'react';
import { useTerms } from '../words/index.ts';
import { visible } from './escaping.ts';

export type Tone = 'good' | 'info' | 'warn' | 'bad' | 'forced' | 'neutral';

export const TONE_ICONS: Readonly<Record<Tone, LucideIcon>> = {
  good: CircleCheck,
  info: Info,
  warn: TriangleAlert,
  bad: CircleX,
  forced: Ban,
  neutral: CircleDashed,
};

const BADGES: readonly (readonly [Tone, LucideIcon, readonly string[]])[] = [
  [
    'good',
    CircleCheck,
    ['succeed', 'success', 'healthy', 'well', 'done', 'ended', 'delivered', 'passed'],
  ],
  ['info', CircleDot, ['submitted', 'running', 'releasing', 'ongoing', 'begun']],
  ['good', Repeat, ['continued']],
  ['info', Moon, ['sleeping']],
  ['info', Hourglass, ['waiting']],
  ['info', Crown, ['leader']],
  ['warn', Undo2, ['aborting']],
  [
    'warn',
    TriangleAlert,
    [
      'throttled',
      'stuck',
      'parked',
      'degraded',
      'behind',
      'recovering',
      'open',
      'circuit_open',
      'audited',
    ],
  ],
  [
    'bad',
    CircleX,
    ['failed', 'failure', 'down', 'no_worker', 'failing', 'unavailable', 'unreachable', 'denied'],
  ],
  ['forced', Ban, ['forced', 'quarantine']],
  ['neutral', CircleSlash, ['cancelled']],
  ['neutral', Clock, ['prepared', 'pending']],
  ['neutral', CirclePause, ['paused', 'stopped']],
];

export function Badge({
  tone = 'neutral',
  icon: Icon,
  children,
}: {
  tone?: Tone;
  icon?: LucideIcon;
  children: ReactNode;
}) {
  return (
    <span className="badge" data-tone={tone}>
      {Icon && <Icon />}
      {children}
    </span>
  );
}

export function Status({ value }: { value: string }) {
  const terms = useTerms();
  const [tone, icon] = BADGES.find(([, , values]) => values.includes(value)) ?? [
    'neutral',
    CircleDashed,
  ];
  return (
    <Badge tone={tone} icon={icon}>
      {terms.status(value)}
    </Badge>
  );
}

export function ErrorKind({ kind }: { kind: string }) {
  const terms = useTerms();
  const isWaiting = kind === 'not_called' || kind === 'ongoing';
  return (
    <Badge tone={isWaiting ? 'neutral' : 'warn'} icon={isWaiting ? Clock : TriangleAlert}>
      {visible(terms.errorKind(kind))}
    </Badge>
  );
}
