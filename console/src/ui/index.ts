export { ActionDialog, ChangeDialog } from './action-dialog.tsx';
export { Button, ButtonLink, Link } from './button.tsx';
export { Chart } from './chart.tsx';
export { CommandLine, CopyButton } from './copy.tsx';
export { Difference } from './difference.tsx';
export { commandLine, visible } from './escaping.ts';
export { Checkbox, NumberField, Segments, Select, TextField } from './fields.tsx';
export { LabelLinks, NameLink } from './labels.tsx';
export { Card, Empty, Facts, Notice, Page, Progress, Stat } from './layout.tsx';
export { Modal } from './modal.tsx';
export { type Period, PeriodSelect, periodMs } from './period-select.tsx';
export { ErrorNotice, Loading, QueryState } from './query-state.tsx';
export { useShortcut } from './shortcuts.ts';
export { Badge, ErrorKind, Status, type Tone } from './status.tsx';
export { type Column, Table, useStableOrder } from './table.tsx';
export {
  Duration,
  GidLink,
  ServerText,
  TargetLink,
  Time,
  UntrustedText,
  ZonedTime,
} from './text.tsx';
export { TimeField } from './time-field.tsx';
export { Toast, toast } from './toast.tsx';
export { Warnings } from './warnings.tsx';
