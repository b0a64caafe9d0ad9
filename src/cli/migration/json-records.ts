// Parses the JSON in which dtm keeps its records on Redis and BoltDB. dtm omits empty fields.

import {
  type DtmRecord,
  type DtmRow,
  type DtmTopic,
  type Fields,
  fieldsOf,
  type TransactionSummary,
  topicOf,
  withRows,
} from './store.ts';

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

function timeOf(value: unknown): number | null {
  const ms = Date.parse(textOf(value));
  return ms > 0 ? ms : null;
}

function endOf(fields: Fields): number {
  const { finish_time, rollback_time, update_time, create_time } = fields;
  return timeOf(finish_time ?? rollback_time ?? update_time ?? create_time) ?? 0;
}

export function summaryOf(gid: string, json: string): TransactionSummary {
  const fields = fieldsOf(json);
  return { gid, status: textOf(fields['status']), updateMs: endOf(fields) };
}

export function recordOf(gid: string, json: string, rows: readonly string[]): DtmRecord {
  const fields = fieldsOf(json);
  const updateMs = endOf(fields);
  // A finished workflow has no creation time.
  const createMs = timeOf(fields['create_time']) ?? updateMs;
  const head = {
    gid,
    type: textOf(fields['trans_type']),
    status: textOf(fields['status']),
    protocol: textOf(fields['protocol']),
    queryPrepared: textOf(fields['query_prepared']),
    customData: textOf(fields['custom_data']),
    options: textOf(fields['options']),
    extData: textOf(fields['ext_data']),
    rollbackReason: textOf(fields['rollback_reason']),
    result: textOf(fields['result']),
    createMs,
    updateMs,
    nextMs: timeOf(fields['next_cron_time']),
    intervalMs: 1_000 * Math.max(0, Math.min(Number(fields['next_cron_interval'] ?? 0), 2 ** 31)),
  };
  return withRows(
    head,
    rows.map((row) => rowOf(fieldsOf(row), createMs)),
  );
}

function rowOf(fields: Fields, createMs: number): DtmRow {
  return {
    branchId: textOf(fields['branch_id']),
    op: textOf(fields['op']),
    url: textOf(fields['url']),
    // The key was `BinData` before dtm 1.15.0.
    data: textOf(fields['bin_data'] ?? fields['BinData']),
    status: textOf(fields['status']),
    createMs: timeOf(fields['create_time']) ?? createMs,
    finishMs: timeOf(fields['finish_time']),
  };
}

export function topicOfJson(json: string): DtmTopic {
  const { k, v } = fieldsOf(json);
  return topicOf(textOf(k), textOf(v));
}
