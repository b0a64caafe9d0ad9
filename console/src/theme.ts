import { createStore, preference } from './store.ts';

const systemIsDark = matchMedia('(prefers-color-scheme: dark)');

export const theme = preference('theme', ['system', 'light', 'dark'], 'system');
export const shownTheme = createStore<'light' | 'dark'>('light');

function apply(): void {
  const isDark = theme.get() === 'system' ? systemIsDark.matches : theme.get() === 'dark';
  const shown = isDark ? 'dark' : 'light';
  document.documentElement.dataset['theme'] = shown;
  shownTheme.set(shown);
}

theme.subscribe(apply);
systemIsDark.addEventListener('change', apply);
apply();
