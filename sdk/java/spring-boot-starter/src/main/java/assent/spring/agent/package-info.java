/**
 * No API. The JDK's classes call it, so it is copied to the bootstrap class path, and may use only
 * the JDK. All applications of a JVM share that copy.
 */
package assent.spring.agent;
