// The state of a field that takes JSON.

import { useState } from 'react';
import { useWords } from './words.ts';

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The text is sent as it was typed. Parsing it would round long numbers. */
export function useJsonField() {
  const words = useWords();
  const [value, onChange] = useState('');
  const isValid = isJson(value);
  const error = isValid || value.trim() === '' ? undefined : words.notJson;
  return { json: isValid ? value : undefined, field: { value, onChange, error } };
}
