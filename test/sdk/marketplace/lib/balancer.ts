// A real nginx with its default timeouts, in front of the nodes and of the marketplace's instances.

import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { nginxConfig } from '../../../deploy/proxies/nginx.ts';
import { until } from '../../../support/local-cluster.ts';
import { stopProcess } from '../../../support/processes.ts';

/** `upstreams`: by the URL at which nginx listens, the URLs behind it. */
export async function startBalancer(
  project: string,
  upstreams: Readonly<Record<string, readonly string[]>>,
): Promise<void> {
  const hostOf = (url: string): string => new URL(url).host;
  // With `max_fails=0`, a restarted process gets requests again at once.
  const servers = Object.entries(upstreams).map(
    ([own, urls], at) => `
      upstream group${at} { ${urls.map((url) => `server ${hostOf(url)} max_fails=0;`).join(' ')} }
      server {
        listen ${hostOf(own)};
        location / { proxy_pass http://group${at}; proxy_set_header Host $http_host; }
      }`,
  );
  const folder = join(project, 'nginx');
  mkdirSync(folder);
  writeFileSync(
    join(folder, 'nginx.conf'),
    nginxConfig(`error_log error.log; ${servers.join('')}`),
  );
  const child = spawn('/usr/sbin/nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  onTestFinished(() => stopProcess(child));
  for (const own of Object.keys(upstreams)) await until('nginx', 30_000, () => fetch(own));
}
