export { Certificates } from './certificates.ts';
export { Handshakes, type PortTls } from './handshakes.ts';
export { expiryMsOf, namesOf, optionsOf } from './material.ts';
export { REJECTIONS, type Rejection, rejectionOf, shownBy } from './trust.ts';
