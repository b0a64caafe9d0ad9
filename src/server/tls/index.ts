// The door of TLS: certificates that are replaced while the node runs, and the handshakes of its ports.

export { Certificates } from './certificates.ts';
export { Handshakes, type PortTls } from './handshakes.ts';
export { expiryMsOf, namesOf, optionsOf } from './material.ts';
export { REJECTIONS, type Rejection, rejectionOf, shownBy } from './trust.ts';
