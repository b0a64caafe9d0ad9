package assent.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

class AssentNodeTest {
  @Test
  void itRunsWhatNpmInstallsOnEachSystem() {
    assertEquals(List.of("assent-node.cmd"), AssentNode.launcher("assent-node", "Windows 11"));
    assertEquals(List.of("assent-node"), AssentNode.launcher("assent-node", "Mac OS X"));
    assertEquals(List.of("node", "a.cjs"), AssentNode.launcher("a.cjs", "Windows 11"));
  }
}
