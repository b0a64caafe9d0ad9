package assent;

import assent.internal.Checks;

/** A set of safe defaults (docs/reference/defaults.md). Each single option still overrides it. */
public enum Defaults {
  /**
   * Calls need a receipt, tries that need a receipt are retried, a rolled-back gid is remembered,
   * and workflows end all or nothing. It needs cluster version 19.
   */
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
