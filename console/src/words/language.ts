import { preference, useStore } from '../store.ts';

export type Language = 'en' | 'zh';

export const LOCALES = { en: 'en-US', zh: 'zh-CN' } as const;

export const language = preference<Language>(
  'language',
  ['en', 'zh'],
  navigator.language.startsWith('zh') ? 'zh' : 'en',
);

export function useLanguage(): Language {
  return useStore(language);
}

/** Returns a hook for the words in the chosen language. The compiler checks that both have the same. */
export function defineWords<Words>(en: Words, zh: NoInfer<Words>): () => Words {
  // biome-ignore lint/correctness/noComponentHookFactories: It is called once for each file of words, never in a component.
  return function useWords() {
    return useLanguage() === 'zh' ? zh : en;
  };
}
