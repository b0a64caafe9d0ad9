// Preloaded into Node, it imitates the system in IMITATED_SYSTEM (other-systems.ts). The differences are those in
// the sources of libuv (src/win) and of classic-level's LevelDB (deps/leveldb/port-libuv/env_win.cc).

const fs = process.getBuiltinModule('node:fs');
const { basename, resolve } = process.getBuiltinModule('node:path');

const UV_FS_O_EXLOCK = 0x1000_0000;
const LEVELDB_FILE = /^(LOCK|LOG|MANIFEST-\d+|\d{6}\.(log|ldb|sst))$/;
const real = { ...fs };
const failure = (code, call) => Object.assign(new Error(`${code}: ${call}`), { code });

/** Lets the callback, blocking and promise forms of a function fail for some arguments. */
function reject(name, code, isRejected) {
  const wrap = (owner, key, fail) => {
    const original = owner[key];
    if (original)
      owner[key] = (...words) => (isRejected(...words) ? fail(words) : original(...words));
  };
  wrap(fs, name, (words) => process.nextTick(words.at(-1), failure(code, name)));
  wrap(fs.promises, name, () => Promise.reject(failure(code, name)));
  wrap(fs, `${name}Sync`, () => {
    throw failure(code, name);
  });
}

function hideLinux(platform) {
  // `os.platform()` stays, so that native modules still load their Linux builds.
  process.getBuiltinModule('node:os').platform = () => 'linux';
  Object.defineProperty(process, 'platform', { value: platform });
  const isHidden = (path) => /^\/(proc|sys|dev\/shm)(\/|$)/.test(String(path));
  for (const name of ['access', 'mkdtemp', 'open', 'readFile', 'readdir', 'readlink', 'stat'])
    reject(name, 'ENOENT', isHidden);
  fs.existsSync = (path) => !isHidden(path) && real.existsSync(path);
}

/** Whether this process has a file open at or under `path`, whose name matches. */
function hasOpen(path, name) {
  const under = `${resolve(String(path))}/`;
  return real.readdirSync('/proc/self/fd').some((descriptor) => {
    try {
      const file = real.readlinkSync(`/proc/self/fd/${descriptor}`);
      return `${file}/`.startsWith(under) && name.test(basename(file));
    } catch {
      return false; // closed meanwhile
    }
  });
}

/** Stands for a share mode of 0. The name of an abstract socket also ends with its process. */
async function shareWithNobody(handle) {
  const { dev, ino } = await handle.stat();
  const server = process.getBuiltinModule('node:net').createServer().unref();
  const close = handle.close.bind(handle);
  await new Promise((done, fail) => {
    server.once('error', () => close().then(() => fail(failure('EBUSY', 'open'))));
    server.listen(`\0imitated-share-mode-${dev}-${ino}`, done);
  });
  handle.close = () => close().then(() => new Promise((done) => server.close(done)));
}

function imitateWindows(hasSymlinks) {
  // FlushFileBuffers needs write access, which the handle of a directory never has.
  const isReadOnly = (descriptor) =>
    (real.lstatSync(`/proc/self/fd/${descriptor}`).mode & 0o200) === 0;
  for (const name of ['fsync', 'fdatasync']) reject(name, 'EPERM', isReadOnly);
  const { open } = fs.promises;
  fs.promises.open = async (path, flags, mode) => {
    const isExclusive = typeof flags === 'number' && (flags & UV_FS_O_EXLOCK) !== 0;
    const handle = await open(path, isExclusive ? flags ^ UV_FS_O_EXLOCK : flags, mode);
    if (isExclusive) await shareWithNobody(handle);
    const sync = async () => fs.fsyncSync(handle.fd);
    return Object.assign(handle, { sync, datasync: sync });
  };
  // LevelDB opens its files without FILE_SHARE_DELETE, and MoveFileEx replaces no open file.
  for (const name of ['rename', 'rm', 'unlink'])
    reject(name, 'EBUSY', (path) => hasOpen(path, LEVELDB_FILE));
  reject('rename', 'EPERM', (_from, to) => hasOpen(to, /./));
  if (!hasSymlinks) reject('symlink', 'EPERM', () => true);
  // Every signal is TerminateProcess.
  const { prototype } = process.getBuiltinModule('node:child_process').ChildProcess;
  const { kill } = prototype;
  prototype.kill = function terminate(signal) {
    return kill.call(this, signal === 0 ? 0 : 'SIGKILL');
  };
  process.getuid = undefined;
  process.geteuid = undefined;
}

/** npm and the build tools would run the other system's programs, which Linux cannot. */
function isTool(script = '') {
  return fs.existsSync(script) && /node_modules\/(?!assent\/)/.test(fs.realpathSync(script));
}

if (!isTool(process.argv[1])) {
  const { platform, hasSymlinks } = JSON.parse(process.env.IMITATED_SYSTEM);
  hideLinux(platform);
  if (platform === 'win32') imitateWindows(hasSymlinks);
  process.getBuiltinModule('node:module').syncBuiltinESMExports();
}
