// Formats numbers, durations and timestamps.

import { preference, useStore } from '../store.ts';
import { type Language, useLanguage } from './language.ts';

export const zone = preference('zone', ['local', 'utc'], 'local');

const UNITS = [
  { ms: 86_400_000, en: 'd', zh: '天' },
  { ms: 3_600_000, en: 'h', zh: '小时' },
  { ms: 60_000, en: 'min', zh: '分钟' },
  { ms: 1_000, en: 's', zh: '秒' },
];
const NUMBER = new Intl.NumberFormat('en', { maximumFractionDigits: 2 });
const SHORT = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });

function duration(ms: number, language: Language): string {
  const position = UNITS.findIndex((unit) => ms >= unit.ms);
  const [large, small] = [UNITS[position], UNITS[position + 1]];
  if (large === undefined)
    return `${Math.max(0, Math.round(ms))} ${language === 'zh' ? '毫秒' : 'ms'}`;
  if (ms < 10_000) return `${SHORT.format(ms / large.ms)} ${large[language]}`;
  const whole = `${Math.floor(ms / large.ms)} ${large[language]}`;
  if (small === undefined || ms % large.ms < small.ms) return whole;
  return `${whole} ${Math.floor((ms % large.ms) / small.ms)} ${small[language]}`;
}

function bytes(count: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, count)) / 10));
  return `${SHORT.format(count / 1_024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power] ?? ''}`;
}

const calendars = new Map<string | undefined, Intl.DateTimeFormat>();

/** Without a zone it is the browser's. One that the browser does not know becomes UTC. */
function calendarOf(timeZone: string | undefined): Intl.DateTimeFormat {
  try {
    const calendar =
      calendars.get(timeZone) ??
      new Intl.DateTimeFormat('en', {
        timeZone,
        timeZoneName: 'shortOffset',
        hourCycle: 'h23',
        year: 'numeric',
        month: '2-digit',
        day: '2-digit',
        hour: '2-digit',
        minute: '2-digit',
        second: '2-digit',
      });
    calendars.set(timeZone, calendar);
    return calendar;
  } catch {
    return calendarOf('UTC');
  }
}

/** Every time names its zone, by its offset, because abbreviations such as CST are ambiguous. */
function stamp(ms: number, timeZone: string | undefined, hasDate: boolean): string {
  // A client can request a delivery time outside the range of Date.
  if (Number.isNaN(new Date(ms).getTime())) return '∞';
  const parts = calendarOf(timeZone).formatToParts(ms);
  const of = (...types: readonly Intl.DateTimeFormatPartTypes[]) =>
    types.map((type) => parts.find((part) => part.type === type)?.value);
  const offset = String(of('timeZoneName')).replace(/^GMT(\+0$)?/, 'UTC');
  const clock = `${of('hour', 'minute', 'second').join(':')} ${offset}`;
  return hasDate ? `${of('year', 'month', 'day').join('-')} ${clock}` : clock;
}

function formats(language: Language, chosenZone: 'UTC' | undefined) {
  return {
    number: (value: number) => NUMBER.format(value),
    percent: (share: number) => `${SHORT.format(share * 100)}%`,
    bytes,
    duration: (ms: number) => duration(ms, language),
    time: (ms: number, timeZone: string | undefined = chosenZone) => stamp(ms, timeZone, true),
    clock: (ms: number) => stamp(ms, chosenZone, false),
    offset: (ms: number) => stamp(ms, chosenZone, false).replace(/^\S+ /, ''),
    /** These two convert the value of a `datetime-local` field, which has no zone. */
    toField: (ms: number) => {
      const [local, shown] = [new Date(ms), new Date(ms)];
      // Not by the zone's offset, which had seconds in the early years that one passes while typing.
      if (!chosenZone) {
        shown.setUTCFullYear(local.getFullYear(), local.getMonth(), local.getDate());
        shown.setUTCHours(local.getHours(), local.getMinutes());
      }
      return shown.toISOString().slice(0, 16);
    },
    fromField: (text: string) => {
      const ms = Date.parse(chosenZone ? `${text}Z` : text);
      return Number.isNaN(ms) ? undefined : ms;
    },
  };
}

const FORMATS = {
  en: { local: formats('en', undefined), utc: formats('en', 'UTC') },
  zh: { local: formats('zh', undefined), utc: formats('zh', 'UTC') },
};

export function useFormat() {
  return FORMATS[useLanguage()][useStore(zone)];
}
