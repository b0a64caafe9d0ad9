// The form of a provider's webhooks: how they are signed, and what their events say of a payment. It
// is plain JSON, because the SDKs for Go and Python read the same data.

import type { JsonPointer } from '../transactions/outcome-rule.ts';

export interface WebhookRules {
  /** The `follow.webhooks` of the calls that the events are for. */
  readonly name: string;
  /** Where a body has several events, such as `/items/*`. Default: the body is one event. */
  readonly items?: JsonPointer;
  readonly signature: SignatureRules;
  /** The field with the event's type, which operators see. */
  readonly type: JsonPointer;
  /** Every rule that matches an event applies. Other events are ignored. */
  readonly events: readonly EventRule[];
}

/** An HMAC with SHA-256, or with `certificate` an RSA signature with SHA-256. */
export interface SignatureRules {
  /** The signature is in this header, or else at `path` in each event. */
  readonly header?: string;
  readonly path?: JsonPointer;
  /** The header lists signatures that begin with this text, such as `v1=`. Any of them may match. */
  readonly prefix?: string;
  /**
   * What is signed. `{body}`, `{url}`, `{secret}` and `{crc32}` of the body stand for those,
   * `{header:name}` for a header, `{t}` for the item `t=` of the signature's header, and `{/pointer}`
   * for a field of the event.
   */
  readonly signed: string;
  readonly encoding: 'hex' | 'base64';
  /** Default: the secret's text is the key. */
  readonly keyEncoding?: 'hex' | 'base64';
  /** The header with the URL of the signer's certificate, which must be `path` and a name at one of `origins`. */
  readonly certificate?: {
    readonly header: string;
    readonly origins: readonly string[];
    readonly path: string;
  };
}

export interface EventRule {
  readonly types: readonly string[];
  /** Further fields of the event, and the texts that they must have. */
  readonly when?: Readonly<Record<string, readonly string[]>>;
  /** Where the event has the id that `follow.id` finds. A URL stands for its last segment. */
  readonly id: JsonPointer;
  /**
   * `reversal` is a dispute or the like, which is listed after a success. `refund_failure` says that a
   * refund of the payment has failed, which is listed if a rollback has relied on a manual refund.
   */
  readonly result: 'success' | 'failure' | 'reversal' | 'refund_failure';
}
