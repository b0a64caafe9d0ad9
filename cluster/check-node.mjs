// Exits with an error unless this Node can build Assent. On an older one, npm leaves out the native code of the bundlers,
// and the build would fail with a misleading message.

const [major, minor] = process.versions.node.split('.').map(Number);
if (!(major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19))) {
  console.error(
    `Node ${process.version} is too old: Assent needs 20.19 or a later 20, or 22.12 or later; 24 is recommended`,
  );
  process.exit(1);
}
