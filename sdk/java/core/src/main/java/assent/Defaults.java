package assent;

import assent.internal.Checks;

/** An optional argument of the client and the test kit. It selects nothing. */
public enum Defaults {
  V1_0;

  /** Takes the version as in a configuration file, which is {@code 1.0}. */
  public static Defaults of(String version) {
    Checks.require(V1_0.toString().equals(version), "defaults must be 1.0, not " + version);
    return V1_0;
  }

  @Override
  public String toString() {
    return "1.0";
  }
}
