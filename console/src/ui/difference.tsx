// Values before and after a change.

import { defineWords } from '../words/index.ts';
import { UntrustedText } from './text.tsx';
import './difference.css';

const useWords = defineWords(
  { before: 'Before', after: 'After' },
  { before: '变更前', after: '变更后' },
);

interface Change {
  readonly name: string;
  /** A side is undefined if the value did not exist there. */
  readonly before: string | undefined;
  readonly after: string | undefined;
}

export function Difference({ changes }: { readonly changes: readonly Change[] }) {
  const words = useWords();
  const side = (which: 'before' | 'after', text: string | undefined) =>
    text !== undefined && (
      <dd data-tone={which === 'before' ? 'neutral' : 'info'}>
        <span className="difference-side">{words[which]}</span> <UntrustedText text={text} mono />
      </dd>
    );
  return (
    <dl className="difference">
      {changes.map(({ name, before, after }) => (
        <div key={name}>
          <dt>
            <UntrustedText text={name} />
          </dt>
          {before === after ? (
            <dd>
              <UntrustedText text={after ?? ''} mono />
            </dd>
          ) : (
            <>
              {side('before', before)}
              {side('after', after)}
            </>
          )}
        </div>
      ))}
    </dl>
  );
}
