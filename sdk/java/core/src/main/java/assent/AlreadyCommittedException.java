package assent;

/**
 * An earlier TCC or two-phase message with this gid has committed: the cluster has confirmed or
 * delivered it, or will. This call has added nothing. Report the work as done, and never start it
 * again under another gid.
 *
 * <p>The branches of a TCC are not compared with those of the earlier one.
 */
public final class AlreadyCommittedException extends AssentException {
  private static final long serialVersionUID = 1L;
  private final String gid;

  AlreadyCommittedException(String gid, String code) {
    super(
        gid + " has committed in an earlier call, so its work is done and did not run again",
        code,
        null);
    this.gid = gid;
  }

  public String gid() {
    return gid;
  }
}
