#!/usr/bin/env node
// The command `assent-node`: gives Node enough threads, and runs main.ts in the same process, so that signals reach it.
//
// Node reads the size of its thread pool when it first uses the pool. Loading an ES module can be such a use, and
// loading CommonJS is not. That is why this one file is CommonJS.

const options = [...process.execArgv, process.env['NODE_OPTIONS'] ?? ''].join(' ');
/** Code that ran before this file may have started the pool. In that case main.ts asks for the variable. */
const isFirst = !/(?:^|[\s"])(?:-r|--require|--import|--(?:experimental-)?loader)\b/.test(options);

if (isFirst) process.env['UV_THREADPOOL_SIZE'] ||= '16';
void import('./main.ts');
