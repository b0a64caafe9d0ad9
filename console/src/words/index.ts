export { useFormat } from './format.ts';
export { defineWords, useLanguage } from './language.ts';
export { useTerms } from './terms.ts';
