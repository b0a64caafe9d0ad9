// The checks of examples/marketplace that need its packages, which `npm install` leaves out.

import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../../support/pattern-pages.ts';
import { createProject, inGoWallet, shell } from './lib/project.ts';

it('passes the compiler and Oxlint, against the built package', async () => {
  const project = await createProject();
  const config = { extends: join(ROOT, 'tsconfig.json'), compilerOptions: { paths: {} } };
  writeFileSync(
    join(project, 'tsconfig.json'),
    JSON.stringify({ ...config, include: ['*.ts', 'back-office'] }),
  );
  copyFileSync(join(ROOT, '.oxlintrc.json'), join(project, '.oxlintrc.json'));
  const env = { ...process.env, PATH: `${join(ROOT, 'node_modules/.bin')}:${process.env['PATH']}` };
  const report = await shell(
    'tsc; oxlint --deny-warnings --format json *.ts back-office',
    project,
    env,
  );
  expect(JSON.parse(report)).toMatchObject({ diagnostics: [], number_of_files: 5 });
});

it('has a wallet in Go that passes gofmt and go vet', async () => {
  expect(await inGoWallet('gofmt -l .; go vet ./...')).toBe('');
});
