import type { LucideIcon } from 'lucide-react';
import { type ReactNode, useId, useState } from 'react';
import { Button as AriaButton, Tooltip, TooltipTrigger } from 'react-aria-components';
import { Link } from 'wouter';
import { type Permission, useDenial } from '../data/index.ts';

export { Link };

interface Appearance {
  /** `risky` opens the dialog that `danger` confirms. */
  readonly variant?: 'primary' | 'danger' | 'risky' | 'quiet';
  readonly icon?: LucideIcon;
  readonly small?: boolean;
  /** The accessible name. An icon-only button needs one. */
  readonly label?: string;
  readonly children?: ReactNode;
}

interface ButtonProps extends Appearance {
  readonly permission?: Permission;
  readonly disabledReason?: string | null;
  readonly onPress?: () => void;
  readonly type?: 'button' | 'submit';
  readonly autoFocus?: boolean;
}

function classOf({ variant, small, children }: Appearance): string {
  const kinds = [variant, small && 'small', children === undefined && 'icon'];
  return ['button', ...kinds.flatMap((kind) => (kind ? [`button-${kind}`] : []))].join(' ');
}

/** A disabled button stays focusable, so that keyboard and touch users can read the reason. */
export function Button(props: ButtonProps) {
  const { icon: Icon, label, children } = props;
  const reason = useDenial(props.permission) ?? props.disabledReason ?? undefined;
  const isDisabled = reason !== undefined;
  const tip = reason ?? (children === undefined ? label : undefined);
  const [isOpen, setOpen] = useState(false);
  const reasonId = useId();
  return (
    <TooltipTrigger
      delay={300}
      closeDelay={100}
      isOpen={isOpen && tip !== undefined}
      onOpenChange={setOpen}
    >
      <AriaButton
        className={classOf(props)}
        type={props.type}
        autoFocus={props.autoFocus}
        aria-label={label}
        aria-disabled={isDisabled || undefined}
        aria-describedby={isDisabled ? reasonId : undefined}
        onClick={(event) => {
          if (isDisabled) event.preventDefault();
        }}
        onPress={() => (isDisabled ? setOpen(true) : props.onPress?.())}
      >
        {Icon && <Icon />}
        {children}
      </AriaButton>
      {isDisabled && (
        <span id={reasonId} hidden>
          {reason}
        </span>
      )}
      <Tooltip offset={6}>{tip}</Tooltip>
    </TooltipTrigger>
  );
}

export function ButtonLink(props: Appearance & { readonly href: string }) {
  const { icon: Icon, href, label, children } = props;
  return (
    <Link href={href} className={classOf(props)} aria-label={label}>
      {Icon && <Icon />}
      {children}
    </Link>
  );
}
