export { Certificates } from './certificates.ts';
export { Handshakes, type PortTls } from './handshakes.ts';
export {
  expiryMsOf,
  type Files,
  materialOf,
  type NamedFile,
  namesOf,
  optionsOf,
  requireValid,
  UnusableFilesError,
  unusable,
} from './material.ts';
export { type Reloadable, type ReloadTiming, SecretFiles } from './secret-files.ts';
export { peerCertificateOf, REJECTIONS, type Rejection, rejectionOf } from './trust.ts';
