package assent;

/** What the attempts of one try have shown. */
final class TryEvidence {
  /** The last attempt has provably not left this process. */
  boolean isUnsent;

  /** An attempt has got a verdict, which only the handlers of Assent's SDKs send. */
  boolean hasHandler;
}
