// The settings of the archive of expired transactions, of scheduled backups, and of the S3 store to
// which both can be written. A `live` setting can be changed cluster-wide at runtime.

import { choice, count, DAY_MS, flag, live, ms, secret, text } from '../values.ts';

export const ARCHIVE_SECTIONS = {
  archive: {
    destination: live(
      text(
        '',
        'The folder or `s3://bucket/prefix` in which transactions are [archived](reference/archive.md) before they are deleted. Only `assent config set` can set it, so that it binds every leader.',
      ),
    ),
    intervalMs: live(
      ms(600_000, 100, DAY_MS, 'How long expired transactions are batched for one file.'),
    ),
    keptHeaders: live(
      text(
        '',
        'The `branch_headers` whose values are archived, separated by commas, or `*` for all. For the others only the name is archived.',
      ),
    ),
  },
  backup: {
    destination: live(
      text(
        '',
        'The folder or `s3://bucket/prefix` for [scheduled backups](operations/restore.md#on-a-schedule). If empty, none are made.',
      ),
    ),
    schedule: live(
      text('6h', 'An interval such as `6h`, or a cron expression in UTC such as `30 2 * * *`.'),
    ),
    keep: live(count(28, 1, 10_000, 'How many scheduled backups are kept.')),
    incremental: live(
      flag(
        false,
        'Whether scheduled backups [share the history files](reference/backup.md#incremental-backups) that have not changed.',
      ),
    ),
    compression: live(choice(['none', 'gzip'], 'none', 'The compression of backups.')),
    recipients: live(
      text(
        '',
        'The public keys for which backups are [encrypted](operations/restore.md#compression-and-encryption), separated by commas. Only `assent config set` can set it, so that it binds every node.',
      ),
    ),
  },
  s3: {
    endpoint: secret(
      text(
        '',
        "The object store's URL, such as `https://minio:9000`. If empty, Amazon S3 is used.",
      ),
    ),
    region: text('us-east-1', 'The region of the buckets.'),
    addressingStyle: choice(
      ['auto', 'path', 'virtual'],
      'auto',
      'Whether the bucket is named in the path or in the host. `auto` is `virtual` for Amazon, and `path` with an endpoint.',
    ),
    credentials: choice(
      ['static', 'instance', 'container', 'webIdentity'],
      'static',
      'Where the credentials come from: the three settings below, or [a role](reference/archive.md#roles).',
    ),
    accessKeyId: secret(text('', 'The access key id.')),
    secretAccessKey: secret(text('', 'The secret access key.')),
    sessionToken: secret(text('', 'The session token of temporary credentials.')),
  },
} as const;
