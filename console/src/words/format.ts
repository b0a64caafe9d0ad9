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

function formats(language: Language, isUtc: boolean) {
  const stamp = (ms: number): string => {
    const date = new Date(isUtc ? ms : ms - new Date(ms).getTimezoneOffset() * 60_000);
    // A client can request a delivery time outside the range of Date.
    return Number.isNaN(date.getTime()) ? '∞' : date.toISOString().slice(0, -5).replace('T', ' ');
  };
  return {
    number: (value: number) => NUMBER.format(value),
    percent: (share: number) => `${SHORT.format(share * 100)}%`,
    bytes,
    duration: (ms: number) => duration(ms, language),
    time: (ms: number) => (isUtc ? `${stamp(ms)} UTC` : stamp(ms)),
    clock: (ms: number) => stamp(ms).slice(-8),
  };
}

const FORMATS = {
  en: { local: formats('en', false), utc: formats('en', true) },
  zh: { local: formats('zh', false), utc: formats('zh', true) },
};

export function useFormat() {
  return FORMATS[useLanguage()][useStore(zone)];
}
