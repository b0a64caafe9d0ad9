// Verifies signed calls with jose4j. ../../signatures.ts describes the input and the output.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.Base64;
import org.jose4j.jwa.AlgorithmConstraints.ConstraintType;
import org.jose4j.jwk.JsonWebKeySet;
import org.jose4j.jwt.JwtClaims;
import org.jose4j.jwt.consumer.InvalidJwtException;
import org.jose4j.jwt.consumer.JwtConsumerBuilder;
import org.jose4j.keys.resolvers.JwksVerificationKeyResolver;
import org.jose4j.keys.resolvers.VerificationKeyResolver;

public class Verify {
  static String algorithm;

  static String verdict(
      VerificationKeyResolver keys, String token, String origin, String method, String path, String body)
      throws Exception {
    JwtClaims claims;
    try {
      claims =
          new JwtConsumerBuilder()
              .setVerificationKeyResolver(keys)
              .setJwsAlgorithmConstraints(ConstraintType.PERMIT, algorithm)
              .setExpectedAudience(origin)
              .setRequireExpirationTime()
              .build()
              .processToClaims(token);
    } catch (InvalidJwtException error) {
      return "rejected";
    }
    byte[] hash = MessageDigest.getInstance("SHA-256").digest(body.getBytes(UTF_8));
    String digest = Base64.getUrlEncoder().withoutPadding().encodeToString(hash);
    if (!method.equals(claims.getClaimValue("method"))
        || !path.equals(claims.getClaimValue("path"))
        || !digest.equals(claims.getClaimValue("body_sha256"))) {
      return "rejected";
    }
    return "%s %s %s"
        .formatted(claims.getClaimValue("gid"), claims.getClaimValue("branch_id"), claims.getClaimValue("op"));
  }

  public static void main(String[] args) throws Exception {
    algorithm = args[0];
    var jwks = new JsonWebKeySet(Files.readString(Path.of(args[1])));
    var keys = new JwksVerificationKeyResolver(jwks.getJsonWebKeys());
    for (String line : new String(System.in.readAllBytes(), UTF_8).split("\n")) {
      String[] call = line.split(" ", 5);
      System.out.println(verdict(keys, call[0], call[1], call[2], call[3], call[4]));
    }
  }
}
