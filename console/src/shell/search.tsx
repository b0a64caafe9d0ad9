import { useMutation } from '@tanstack/react-query';
import { SearchIcon } from 'lucide-react';
import { useRef, useState } from 'react';
import { Input, SearchField } from 'react-aria-components';
import { ApiError, call, href, navigate, searchPrefixOf } from '../data/index.ts';
import { useShortcut } from '../ui/index.ts';
import { useWords } from './words.ts';

/** An exact gid opens its transaction. Anything else is a prefix search. */
async function addressOf(gid: string): Promise<string> {
  const isUnknown = await call('GET /v1/transactions/{gid}/explanation', { gid }).then(
    () => false,
    (error: unknown) => error instanceof ApiError && error.status === 404,
  );
  return isUnknown
    ? href('/transactions', { gidPrefix: searchPrefixOf(gid) })
    : href('/transaction', { gid });
}

export function Search() {
  const words = useWords();
  const input = useRef<HTMLInputElement>(null);
  const [text, setText] = useState('');
  const lookup = useMutation({ mutationFn: addressOf });
  useShortcut('/', () => input.current?.focus(), words.search);
  const go = (address: string): void => {
    setText('');
    navigate(address);
  };
  const submit = (): void => {
    if (text.trim() !== '') lookup.mutate(text.trim(), { onSuccess: go });
  };
  return (
    <SearchField
      className="gid-search"
      aria-label={words.search}
      value={text}
      onChange={setText}
      onSubmit={submit}
    >
      <SearchIcon />
      <Input
        ref={input}
        className="input"
        placeholder={words.search}
        spellCheck={false}
        autoCapitalize="off"
      />
      <kbd className="hide-sm" aria-hidden>
        /
      </kbd>
    </SearchField>
  );
}
