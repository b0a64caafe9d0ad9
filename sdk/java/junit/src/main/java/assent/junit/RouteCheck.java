package assent.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import assent.handler.Response;
import assent.internal.Http;
import assent.signature.Signer;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import org.jose4j.jwk.JsonWebKeySet;
import org.jose4j.jwk.PublicJsonWebKey;
import org.jose4j.jws.JsonWebSignature;
import org.jose4j.jwt.JwtClaims;
import org.jose4j.lang.HashUtil;
import org.jose4j.lang.JoseException;

/** A {@link HandlerCheck} of handlers at their URLs. They must run in the test's JVM. */
public final class RouteCheck {
  private static final HttpClient HTTP = Http.newClient();
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final int RESPONSE_BYTES_MAX = 16 << 20;

  private final Scenarios scenarios;
  private final AssentNode node;
  private final byte[] payload;
  private final Map<String, String> headers = new HashMap<>();
  private String caller;

  RouteCheck(Scenarios scenarios, AssentNode node, String payload) {
    this.scenarios = scenarios;
    this.node = node;
    this.payload = payload.getBytes(UTF_8);
  }

  /** Adds a header to every call, as for a tenant. */
  public RouteCheck header(String name, String value) {
    headers.put(name, value);
    return this;
  }

  /** Sets the name in {@link assent.handler.Call#callers}. */
  public RouteCheck caller(String name) {
    caller = name;
    return this;
  }

  /** Checks a handler without a compensation, such as that of a message or a pivot. */
  public void checkHandler(String actionUrl) {
    scenarios.checkAction("action", at(actionUrl));
  }

  public void checkHandler(String actionUrl, String compensateUrl) {
    scenarios.checkCompensation("action", at(actionUrl), "compensate", at(compensateUrl));
  }

  public void checkTcc(String tryUrl, String confirmUrl, String cancelUrl) {
    scenarios.checkTcc(at(tryUrl), at(confirmUrl), at(cancelUrl));
  }

  /** The action must refuse in the initial state, and leave that as it is. */
  public void checkRefusal(String actionUrl) {
    scenarios.checkRefusal(at(actionUrl));
  }

  private Scenarios.Target at(String url) {
    return (gid, type, op) -> {
      URI target =
          URI.create(url + (url.contains("?") ? "&" : "?") + Scenarios.queryOf(gid, type, op));
      HttpRequest.Builder request =
          HttpRequest.newBuilder(target)
              .POST(HttpRequest.BodyPublishers.ofByteArray(payload))
              .header("Content-Type", "application/json")
              .header(Signer.HEADER, sign(target, gid, type, op));
      headers.forEach(request::setHeader);
      HttpResponse<String> response = Http.send(HTTP, request.build(), TIMEOUT, RESPONSE_BYTES_MAX);
      return new Response(response.statusCode(), Map.of(), response.body());
    };
  }

  private String sign(URI target, String gid, String type, String op) throws JoseException {
    byte[] digest = HashUtil.getMessageDigest("SHA-256").digest(payload);
    JwtClaims claims = new JwtClaims();
    Map.of(
            "aud",
            target.getScheme() + "://" + target.getRawAuthority(),
            "method",
            "POST",
            "path",
            target.getRawPath() + "?" + target.getRawQuery(),
            "gid",
            gid,
            "trans_type",
            type,
            "branch_id",
            Scenarios.BRANCH_ID,
            "op",
            op,
            "body_sha256",
            Base64.getUrlEncoder().withoutPadding().encodeToString(digest))
        .forEach(claims::setClaim);
    if (caller != null) {
      claims.setSubject(caller);
    }
    claims.setIssuedAtToNow();
    claims.setExpirationTimeMinutesInTheFuture(TIMEOUT.toMinutes());
    var key = (PublicJsonWebKey) new JsonWebKeySet(node.signingKeys()).getJsonWebKeys().get(0);
    JsonWebSignature token = new JsonWebSignature();
    token.setAlgorithmHeaderValue("EdDSA");
    token.setKeyIdHeaderValue(key.getKeyId());
    token.setHeader("typ", "JWT");
    token.setKey(key.getPrivateKey());
    token.setPayload(claims.toJson());
    return token.getCompactSerialization();
  }
}
