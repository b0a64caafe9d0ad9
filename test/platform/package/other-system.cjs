// Preloaded into Node, it imitates the documented differences of the system in IMITATED_PLATFORM.

const fs = process.getBuiltinModule('node:fs');

const platform = process.env.IMITATED_PLATFORM;
// `os.platform()` stays, so that native modules still load their Linux builds.
process.getBuiltinModule('node:os').platform = () => 'linux';
Object.defineProperty(process, 'platform', { value: platform });

/** Lets the callback, blocking and promise forms of a function fail for some first arguments. */
function reject(name, code, isRejected) {
  const error = () => Object.assign(new Error(`${code}: ${name}`), { code });
  const wrap = (owner, key, fail) => {
    const real = owner[key];
    if (real) owner[key] = (...words) => (isRejected(words[0]) ? fail(words) : real(...words));
  };
  wrap(fs, name, (words) => process.nextTick(words.at(-1), error()));
  wrap(fs.promises, name, () => Promise.reject(error()));
  wrap(fs, `${name}Sync`, () => {
    throw error();
  });
}

for (const name of ['open', 'readFile', 'readdir', 'readlink', 'mkdtemp'])
  reject(name, 'ENOENT', (path) => /^\/(proc|sys|dev\/shm)\//.test(String(path)));

if (platform === 'win32') {
  reject('fsync', 'EPERM', (descriptor) => fs.fstatSync(descriptor).isDirectory());
  const { open } = fs.promises;
  fs.promises.open = async (...words) => {
    const handle = await open(...words);
    return Object.assign(handle, { sync: async () => fs.fsyncSync(handle.fd) });
  };
  reject('symlink', 'EPERM', () => true);
  process.getuid = undefined;
  process.geteuid = undefined;
}
process.getBuiltinModule('node:module').syncBuiltinESMExports();
