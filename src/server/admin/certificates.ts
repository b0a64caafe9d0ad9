// Shows and reloads the certificates of this node. Neither needs a leader, because a wrong
// certificate may be why there is none.

import type { X509Certificate } from 'node:crypto';
import type { ResponseOf } from '../../contract/index.ts';
import { recordNote } from '../../engine/admin/index.ts';
import { exposureWarnings } from '../config/index.ts';
import { type Certificates, expiryMsOf, namesOf } from '../tls/index.ts';
import type { Handlers } from './call.ts';

type CertificatesByUse = ResponseOf<'GET /v1/certificates'>['uses'];

export const certificatesHandlers = {
  'GET /v1/certificates': (_input, { deps }) => {
    const uses = certificatesByUse(deps.certificates);
    const warnings = exposureWarnings(deps.settings.started);
    return warnings.length === 0 ? { uses } : { uses, warnings };
  },

  'GET /v1/signing-keys': (_input, { deps }) => ({
    keys: (deps.signingKeys?.published.keys ?? []).map(
      ({ kid, x = '' }) =>
        ({ kty: 'OKP', crv: 'Ed25519', alg: 'EdDSA', use: 'sig', kid, x }) as const,
    ),
  }),

  'POST /v1/certificates/reload': async ({ reason }, { deps, replica, actor }) => {
    const before = fingerprintsOf(certificatesByUse(deps.certificates));
    deps.certificates.reload();
    const uses = certificatesByUse(deps.certificates);
    const auditEvent = {
      action: 'certificates.reload',
      subject: `node ${replica.identity.nodeId}`,
      ...(uses.every(({ problem }) => problem === null) ? {} : { outcome: 'failed' as const }),
      before,
      after: fingerprintsOf(uses),
    };
    // The reload is kept even if recording it fails: the node would have read the files by itself
    // within seconds.
    await replica.admin.propose(recordNote, auditEvent, { actor, reason });
    return { uses };
  },
} satisfies Partial<Handlers>;

function certificatesByUse({ keyrings, others }: Certificates): CertificatesByUse {
  const callCertificates = others.map(({ use, certificates, loadedAtMs, problem }) => ({
    use,
    material: { certificates, trustedCas: [] },
    loadedAtMs,
    problem,
  }));
  return [...keyrings, ...callCertificates].map(({ use, material, loadedAtMs, problem }) => ({
    use,
    certificates: material.certificates.map(certificateView),
    authorities: material.trustedCas.map(certificateView),
    loadedAtMs: Math.floor(loadedAtMs),
    problem: problem ?? null,
  }));
}

function certificateView(
  certificate: X509Certificate,
): CertificatesByUse[number]['certificates'][number] {
  // The subject may be undefined, in a certificate that has subject alternative names.
  const line = (name = ''): string => name.replaceAll('\n', ', ');
  return {
    subject: line(certificate.subject),
    issuer: line(certificate.issuer),
    names: namesOf(certificate),
    notBeforeMs: Date.parse(certificate.validFrom),
    notAfterMs: expiryMsOf(certificate),
    fingerprint: certificate.fingerprint256,
  };
}

function fingerprintsOf(uses: CertificatesByUse): Readonly<Record<string, readonly string[]>> {
  return Object.fromEntries(
    uses.map(({ use, certificates, authorities }) => [
      use,
      [...certificates, ...authorities].map(({ fingerprint }) => fingerprint),
    ]),
  );
}
