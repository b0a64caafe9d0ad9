package assent.signature;

import assent.internal.Checks;
import assent.internal.Json;
import assent.internal.Reloading;
import java.net.URI;
import java.security.GeneralSecurityException;
import java.time.Instant;
import java.util.List;
import org.jose4j.jws.JsonWebSignature;
import org.jose4j.lang.JoseException;

/** Signs the calls that this program makes. A client creates one from its signing keys. */
public final class Signer {
  /** The header that carries a signature. */
  public static final String HEADER = "Assent-Signature";

  static final long LIFETIME_SECONDS = 300;

  private final Reloading<List<SigningKey>> keys;

  public Signer(Keys source) {
    Checks.require(!source.isRemote(), "signing keys are secret, and cannot come from a URL");
    keys =
        source.open(
            set -> {
              if (!set.get(0).issuer().isEmpty()) {
                return;
              }
              Checks.require(
                  !set.get(0).subject().isEmpty(),
                  "its first key names no program. If these are the nodes' keys, a program must"
                      + " not have them. Create or export the program's keys with --worker NAME");
              Checks.require(
                  set.get(0).signing() != null, "its first key is a service's, and cannot sign");
            });
  }

  /** Returns the signature for the POST of a TCC try. */
  public String signTry(URI url, String gid, String branchId, byte[] body) {
    String audience = Targets.audienceOf(url.getScheme() + "://" + url.getRawAuthority());
    long now = Instant.now().getEpochSecond();
    try {
      List<SigningKey> set = keys.get(Keys.RELOAD_INTERVAL_MIN);
      SigningKey first = set.get(0);
      boolean isOwn = first.issuer().isEmpty();
      String name = isOwn ? first.subject() : first.issuer();
      // No service accepts the signature of a key for another origin.
      SigningKey key =
          isOwn
              ? first.derivedFor(audience)
              : set.stream().filter(k -> k.audience().equals(audience)).findFirst().orElse(first);
      JsonWebSignature token = new JsonWebSignature();
      token.setAlgorithmHeaderValue(key.algorithm());
      token.setKeyIdHeaderValue(key.id());
      token.setHeader("typ", "JWT");
      token.setKey(key.isSecret() ? key.verifying() : key.signing());
      token.setPayload(
          Json.object()
              .put("iss", name)
              .put("sub", name)
              .put("aud", audience)
              .put("method", "POST")
              .put(
                  "path",
                  (url.getRawPath().isEmpty() ? "/" : url.getRawPath()) + "?" + url.getRawQuery())
              .put("gid", gid)
              .put("trans_type", "tcc")
              .put("branch_id", branchId)
              .put("op", "try")
              .put("body_sha256", SigningKey.digestOf(body))
              .put("iat", now)
              .put("exp", now + LIFETIME_SECONDS)
              .toString());
      return token.getCompactSerialization();
    } catch (JoseException | GeneralSecurityException e) {
      throw new IllegalStateException("the call cannot be signed", e);
    }
  }
}
