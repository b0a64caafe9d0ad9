package assent.spring;

import assent.internal.Attempt;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.System.Logger.Level;
import java.lang.instrument.Instrumentation;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.util.List;
import java.util.Set;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.jar.JarOutputStream;
import java.util.jar.Manifest;
import javax.management.ObjectName;
import org.springframework.util.Assert;
import org.springframework.util.ClassUtils;

/**
 * Installs the {@link Hooks} once in a JVM. It reaches their state by reflection, because its own
 * class loader may prefer its own copy to that of the bootstrap class path.
 */
final class Agent {
  private static final String PACKAGE = "assent.spring.agent.";
  private static final List<String> CLASSES =
      List.of("Owners", "Callers", "WeakIdentityMap", "WeakIdentityMap$Key");

  private static boolean hasFailed;
  private static boolean isInSpring;

  private Agent() {}

  /** The first two names of each package, such as {@code com.example}, count as the application. */
  @SuppressWarnings("unchecked")
  static synchronized void install(List<String> packages) {
    if (hasFailed) {
      return;
    }
    try {
      // Other class loaders have this lock too.
      synchronized (Instrumentation.class) {
        if (!ClassUtils.isPresent(PACKAGE + "Owners", ClassLoader.getPlatformClassLoader())) {
          Hooks.install(load());
          shared("Owners").getField("isInstalled").set(null, true);
        }
      }
      // Until an attempt is shared with them, the hooks do nothing. So a part of them is harmless.
      Assert.state(
          shared("Owners").getField("isInstalled").getBoolean(null), "it has failed before");
      Set<String> known = (Set<String>) shared("Callers").getField("PACKAGES").get(null);
      packages.forEach(name -> known.add(name.replaceFirst("^([^.]+\\.[^.]+)\\..*", "$1") + "."));
      Attempt.share((ThreadLocal<Object>) shared("Owners").getField("CURRENT").get(null));
      if (!isInSpring) {
        isInSpring = true;
        Hooks.installInSpring(
            (Instrumentation) shared("Owners").getField("instrumentation").get(null));
      }
    } catch (Exception | LinkageError e) {
      hasFailed = true;
      System.getLogger("assent")
          .log(
              Level.ERROR,
              "the agent is not installed, so a handler's write on another thread is stopped only"
                  + " in Spring's executors. Elsewhere a retry repeats it. Start the JVM with"
                  + " -XX:+EnableDynamicAgentLoading or -javaagent:byte-buddy-agent.jar, with the"
                  + " modules java.instrument, jdk.management and jdk.jfr, and with a Byte Buddy"
                  + " that supports this JDK",
              e);
    }
  }

  private static Instrumentation load() throws Exception {
    File jar = File.createTempFile("assent-agent", ".jar");
    try {
      write(jar);
      Instrumentation jvm = ofCommandLine();
      if (jvm == null) {
        attach(jar);
        jvm = (Instrumentation) shared("Owners").getField("instrumentation").get(null);
      } else {
        try (JarFile file = new JarFile(jar)) {
          jvm.appendToBootstrapClassLoaderSearch(file);
        }
        shared("Owners").getField("instrumentation").set(null, jvm);
      }
      for (String name : CLASSES) {
        shared(name);
      }
      return jvm;
    } finally {
      if (!jar.delete()) {
        jar.deleteOnExit();
      }
    }
  }

  private static Instrumentation ofCommandLine() {
    try {
      return (Instrumentation)
          Class.forName("net.bytebuddy.agent.Installer", true, ClassLoader.getSystemClassLoader())
              .getMethod("getInstrumentation")
              .invoke(null);
    } catch (ReflectiveOperationException e) {
      return null;
    }
  }

  /** Unlike the Attach API, this needs neither jdk.attach nor a second process. */
  private static void attach(File jar) throws Exception {
    // JDK 17 applies this flag only to the Attach API.
    List<String> flags = ManagementFactory.getRuntimeMXBean().getInputArguments();
    Assert.state(
        flags.lastIndexOf("-XX:-EnableDynamicAgentLoading")
            <= flags.lastIndexOf("-XX:+EnableDynamicAgentLoading"),
        "the JVM forbids loading an agent");
    Object output =
        ManagementFactory.getPlatformMBeanServer()
            .invoke(
                new ObjectName("com.sun.management:type=DiagnosticCommand"),
                "jvmtiAgentLoad",
                new Object[] {new String[] {'"' + jar.getAbsolutePath() + '"'}},
                new String[] {String[].class.getName()});
    Assert.state(
        ClassUtils.isPresent(PACKAGE + "Owners", ClassLoader.getPlatformClassLoader()),
        "the JVM has not loaded the agent: " + output);
  }

  private static void write(File jar) throws IOException {
    Manifest manifest = new Manifest();
    manifest.getMainAttributes().putValue("Manifest-Version", "1.0");
    manifest.getMainAttributes().putValue("Agent-Class", PACKAGE + "Owners");
    manifest.getMainAttributes().putValue("Boot-Class-Path", jar.getName());
    manifest.getMainAttributes().putValue("Can-Retransform-Classes", "true");
    try (JarOutputStream out = new JarOutputStream(Files.newOutputStream(jar.toPath()), manifest)) {
      for (String name : CLASSES) {
        String path = (PACKAGE + name).replace('.', '/') + ".class";
        out.putNextEntry(new JarEntry(path));
        try (InputStream in = Agent.class.getResourceAsStream("/" + path)) {
          in.transferTo(out);
        }
      }
    }
  }

  private static Class<?> shared(String name) throws ClassNotFoundException {
    return Class.forName(PACKAGE + name, true, null);
  }
}
