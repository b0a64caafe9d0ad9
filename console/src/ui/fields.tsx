import { Check, ChevronDown } from 'lucide-react';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import {
  Select as AriaSelect,
  TextField as AriaTextField,
  Button,
  CheckboxButton,
  CheckboxField,
  FieldError,
  Input,
  Label,
  ListBox,
  ListBoxItem,
  Popover,
  SelectValue,
  Text,
  TextArea,
  ToggleButton,
  ToggleButtonGroup,
} from 'react-aria-components';
import { useWords } from './words.ts';

interface FieldProps<Value> {
  readonly label: string;
  readonly value: Value;
  readonly onChange: (value: Value) => void;
  readonly hideLabel?: boolean;
  readonly description?: ReactNode;
  readonly placeholder?: string;
  readonly autoFocus?: boolean;
}

interface TextProps extends FieldProps<string> {
  readonly error?: string;
  readonly multiline?: boolean;
  readonly mono?: boolean;
  readonly type?: string;
  readonly inputMode?: 'decimal';
  readonly maxLength?: number;
}

export function TextField({
  label,
  hideLabel,
  description,
  error,
  placeholder,
  multiline,
  mono,
  ...rest
}: TextProps) {
  const input = useRef<HTMLInputElement & HTMLTextAreaElement>(null);
  // The browser then refuses to submit the form.
  useEffect(() => input.current?.setCustomValidity(error ?? ''), [error]);
  const shared = {
    ref: input,
    className: mono ? 'input mono' : 'input',
    placeholder,
    spellCheck: false,
  };
  return (
    <AriaTextField
      className="field"
      autoComplete="off"
      validationBehavior="aria"
      isInvalid={Boolean(error)}
      {...rest}
    >
      <Label className={hideLabel ? 'sr-only' : 'field-label'}>{label}</Label>
      {multiline ? <TextArea rows={6} {...shared} /> : <Input {...shared} />}
      {description && (
        <Text slot="description" className="muted small">
          {description}
        </Text>
      )}
      <FieldError className="field-error small">{error}</FieldError>
    </AriaTextField>
  );
}

/**
 * The value follows each keystroke, so that a preview does too. The number field of React Aria
 * waits for blur, and writes to innerHTML, which the content security policy forbids.
 */
export function NumberField({
  value,
  onChange,
  min,
  max,
  ...rest
}: FieldProps<number | null> & { min?: number; max?: number }) {
  const words = useWords();
  const [typed, setTyped] = useState({ text: String(value ?? ''), value });
  const text = typed.value === value ? typed.text : String(value ?? '');
  const problemOf = (given: string): string | undefined => {
    if (given.trim() === '') return undefined;
    if (!Number.isFinite(Number(given))) return words.notNumber;
    if (min !== undefined && Number(given) < min) return words.atLeast(min);
    return max !== undefined && Number(given) > max ? words.atMost(max) : undefined;
  };
  const change = (given: string): void => {
    const next = given.trim() === '' || problemOf(given) ? null : Number(given);
    setTyped({ text: given, value: next });
    onChange(next);
  };
  return (
    <TextField
      {...rest}
      inputMode="decimal"
      value={text}
      onChange={change}
      error={problemOf(text)}
    />
  );
}

interface ChoiceProps<Value> extends Omit<FieldProps<Value>, 'onChange'> {
  readonly onChange: (value: NoInfer<Value>) => void;
  readonly options: readonly { readonly value: Value; readonly label: string }[];
}

export function Select<Value extends string | number>({
  label,
  hideLabel,
  description,
  value,
  onChange,
  options,
}: ChoiceProps<Value>) {
  return (
    <AriaSelect className="field" value={value} onChange={(key) => onChange(key as Value)}>
      <Label className={hideLabel ? 'sr-only' : 'field-label'}>{label}</Label>
      <Button className="input select">
        <SelectValue />
        <ChevronDown />
      </Button>
      {description && (
        <Text slot="description" className="muted small">
          {description}
        </Text>
      )}
      <Popover offset={4}>
        <ListBox>
          {options.map((one) => (
            <ListBoxItem key={one.value} id={one.value}>
              {one.label}
            </ListBoxItem>
          ))}
        </ListBox>
      </Popover>
    </AriaSelect>
  );
}

export function Segments<Value extends string | number>({
  label,
  value,
  onChange,
  options,
}: ChoiceProps<Value>) {
  return (
    <ToggleButtonGroup
      className="segments"
      aria-label={label}
      disallowEmptySelection
      selectedKeys={[value]}
      onSelectionChange={([key]) => onChange(key as Value)}
    >
      {options.map((one) => (
        <ToggleButton key={one.value} id={one.value}>
          {one.label}
        </ToggleButton>
      ))}
    </ToggleButtonGroup>
  );
}

export function Checkbox({
  children,
  hideLabel,
  ...rest
}: {
  hideLabel?: boolean;
  isDisabled?: boolean;
  isSelected: boolean;
  onChange: (isSelected: boolean) => void;
  children: ReactNode;
}) {
  return (
    <CheckboxField {...rest}>
      <CheckboxButton className="checkbox">
        <span className="checkbox-box">
          <Check />
        </span>
        <span className={hideLabel ? 'sr-only' : undefined}>{children}</span>
      </CheckboxButton>
    </CheckboxField>
  );
}
