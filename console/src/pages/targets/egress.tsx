// Whether the egress policy lets nodes call a URL, and why.

import { ShieldCheck, ShieldX } from 'lucide-react';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { href, useRead } from '../../data/index.ts';
import {
  Badge,
  Button,
  CommandLine,
  commandLine,
  Link,
  Modal,
  QueryState,
  ServerText,
  TextField,
} from '../../ui/index.ts';
import { useWords } from './words.ts';
import './egress.css';

const TONES = { passed: 'good', denied: 'bad', audited: 'warn' } as const;

export function EgressVerdict({ url }: { readonly url: string }) {
  const words = useWords();
  const query = useRead('GET /v1/egress', { url }, { everyMs: 30_000 });
  return (
    <QueryState query={query}>
      {({ allowed, steps }) => (
        <div className="stack">
          <div className="row">
            <Badge tone={allowed ? 'good' : 'bad'} icon={allowed ? ShieldCheck : ShieldX}>
              {allowed ? words.allowed : words.denied}
            </Badge>
            <Link href={href('/settings', { q: 'egress.' })}>{words.policy}</Link>
          </div>
          <ol className="egress-steps small">
            {steps.map(({ check, subject, result, message }) => (
              <li key={`${check} ${subject}`}>
                <strong data-tone={TONES[result]}>{words[result]}</strong>
                <ServerText text={message} />
              </li>
            ))}
          </ol>
        </div>
      )}
    </QueryState>
  );
}

export function EgressDialog({ onClose }: { readonly onClose: () => void }) {
  const words = useWords();
  const [typed, setTyped] = useState('');
  const [url, setUrl] = useState('');
  return (
    <Modal title={words.egress} onClose={onClose}>
      <Form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          setUrl(typed);
        }}
      >
        <TextField
          label="URL"
          description={words.checkHint}
          placeholder="http://bank:8081/debit"
          value={typed}
          onChange={setTyped}
          mono
          autoFocus
        />
        <div className="row">
          <Button type="submit" variant="primary">
            {words.check}
          </Button>
        </div>
        {url !== '' && url === typed && (
          <>
            <EgressVerdict url={url} />
            <CommandLine line={commandLine('check egress', [url])} />
          </>
        )}
      </Form>
    </Modal>
  );
}
