import { Notice } from './layout.tsx';
import { ServerText } from './text.tsx';

/** What a node warns of, in a preview or a result. */
export function Warnings({ warnings }: { readonly warnings: readonly string[] }) {
  return warnings.map((warning) => (
    <Notice key={warning} tone="warn">
      <ServerText text={warning} />
    </Notice>
  ));
}
