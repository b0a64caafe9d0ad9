// The certificates and CAs of the node that serves the page.

import { Check, RotateCw, ShieldOff, TriangleAlert, X } from 'lucide-react';
import { useState } from 'react';
import { type ResponseOf, useNow, useRead } from '../../data/index.ts';
import {
  ActionDialog,
  Badge,
  Button,
  Card,
  commandLine,
  Empty,
  Notice,
  QueryState,
  ServerText,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useWords } from './words.ts';

type Uses = ResponseOf<'GET /v1/certificates'>;
type Certificate = Uses['uses'][number]['certificates'][number];

const SOON_MS = 14 * 86_400_000;
const ICONS = { good: Check, warn: TriangleAlert, bad: X };

export function Certificates() {
  const words = useWords();
  const query = useRead('GET /v1/certificates', {}, { everyMs: 30_000 });
  const [isReloading, setReloading] = useState(false);
  const hasAny = (query.data?.uses.length ?? 0) > 0;
  return (
    <>
      <QueryState query={query}>
        {({ uses }) => (
          <>
            <Problems uses={uses} />
            <Card
              title={words.certificates}
              flush
              actions={
                hasAny && (
                  <Button
                    small
                    icon={RotateCw}
                    permission="cluster:operate"
                    onPress={() => setReloading(true)}
                  >
                    {words.reload}
                  </Button>
                )
              }
            >
              <CertificateTable uses={uses} />
            </Card>
          </>
        )}
      </QueryState>
      {isReloading && (
        <ActionDialog
          title={words.certificates}
          endpoint="POST /v1/certificates/reload"
          input={{}}
          confirmLabel={words.reload}
          onClose={() => setReloading(false)}
          command={(reason) => commandLine('cert reload', [], { reason })}
          result={({ uses }) =>
            uses.some(({ problem }) => problem !== null) ? <Problems uses={uses} /> : undefined
          }
        >
          <p>{words.reloadEffect}</p>
        </ActionDialog>
      )}
    </>
  );
}

function Problems({ uses }: Uses) {
  const words = useWords();
  return uses.map(
    ({ use, problem }) =>
      problem !== null && (
        <Notice key={use} tone="bad" title={`${words.uses[use]} · ${words.unusable}`}>
          <ServerText text={problem} />
        </Notice>
      ),
  );
}

function CertificateTable({ uses }: Uses) {
  const words = useWords();
  const rows = uses.flatMap(({ use, certificates, authorities }) =>
    [...certificates, ...authorities].map((one, at) => ({
      ...one,
      use,
      at,
      isCa: at >= certificates.length,
    })),
  );
  const pair = (main: string, detail: string) => (
    <>
      <UntrustedText text={main} />
      <div className="muted small">
        <UntrustedText text={detail} />
      </div>
    </>
  );
  return (
    <Table
      label={words.certificates}
      rows={rows}
      rowKey={({ use, at }) => `${use} ${at}`}
      empty={
        <Empty title={words.noTls} icon={ShieldOff}>
          {words.noTlsHint}
        </Empty>
      }
      columns={[
        {
          header: words.use,
          cell: ({ use, isCa }) => (
            <>
              {words.uses[use]}
              {isCa && <div className="muted small">{words.ca}</div>}
            </>
          ),
        },
        { header: words.subject, cell: ({ subject, names }) => pair(subject, names.join(', ')) },
        {
          header: words.issuer,
          cell: ({ issuer, fingerprint }) => pair(issuer, fingerprint),
        },
        { header: words.expires, cell: (certificate) => <Validity {...certificate} /> },
      ]}
    />
  );
}

function Validity({ notBeforeMs, notAfterMs }: Certificate) {
  const words = useWords();
  const nowMs = useNow();
  // A short-lived certificate is renewed within hours of its expiry, which needs no warning.
  const whileValid =
    notAfterMs - nowMs < Math.min(SOON_MS, (notAfterMs - notBeforeMs) / 5) ? 'warn' : 'good';
  const tone = nowMs < notBeforeMs || nowMs > notAfterMs ? 'bad' : whileValid;
  return (
    <div className="row">
      <Badge tone={tone} icon={ICONS[tone]}>
        {words.validity[tone]}
      </Badge>
      <Time ms={notAfterMs} />
    </div>
  );
}
