// Maps dtm's configuration keys to Assent's settings. Keys without a meaning here are accepted with
// a warning that names the replacement, so that a dtm configuration starts.
//
// Source: docs/internals/protocol.md §7.

/**
 * How a value is parsed (dtm-values.ts). `secondsFromTen` must be at least 10, and `switch` is an
 * integer that is true unless zero. With `secondsOrNever`, zero or less means no limit.
 */
export type DtmValueFormat =
  | 'same'
  | 'seconds'
  | 'secondsFromTen'
  | 'secondsOrNever'
  | 'count'
  | 'switch'
  | 'hours'
  | 'logLevel';

export type DtmKey = { readonly key: string } & (
  | {
      readonly kind: 'sets';
      /** Path of our setting. */
      readonly path: string;
      readonly form: DtmValueFormat;
    }
  | {
      readonly kind: 'ignored';
      readonly because: string;
      /**
       * Not read from the environment, where its variable would mean something else, such as HOST.
       */
      readonly isFileOnly?: boolean;
    }
);

const builtIn = 'the nodes store everything themselves; see node.dataDir and cluster.peers';
const unused = 'dtm does not use it either';

function sets(key: string, path: string, form: DtmValueFormat = 'same'): DtmKey {
  return { kind: 'sets', key, path, form };
}
function ignored(because: string, ...keys: readonly string[]): readonly DtmKey[] {
  return keys.map((key): DtmKey => ({ kind: 'ignored', key, because }));
}

/** Keys that tutorials on dtm show in their `conf.yml`, though dtm itself does not know them. */
function fromTutorials(because: string, ...keys: readonly string[]): readonly DtmKey[] {
  return keys.map((key): DtmKey => ({ kind: 'ignored', key, because, isFileOnly: true }));
}

export const DTM_KEYS: readonly DtmKey[] = [
  sets('TimeoutToFail', 'transactions.timeoutToFailMs', 'secondsFromTen'),
  sets('RetryInterval', 'transactions.retryIntervalMs', 'secondsFromTen'),
  sets('RequestTimeout', 'transactions.requestTimeoutMs', 'secondsOrNever'),
  sets('UpdateBranchSync', 'transactions.commitEachResult', 'switch'),
  sets('HttpPort', 'listen.httpPort'),
  sets('GrpcPort', 'listen.grpcPort'),
  sets('LogLevel', 'logging.level', 'logLevel'),
  sets('Log.Outputs', 'logging.outputs'),
  sets('AlertWebHook', 'alerts.webHook'),
  sets('AlertRetryLimit', 'alerts.retryLimit', 'count'),
  sets('Store.FinishedDataExpire', 'retention.finishedMs', 'seconds'),
  sets('TimeZoneOffset', 'api.timeZoneOffset', 'hours'),
  sets('MicroService.Driver', 'discovery.driver'),
  sets('MicroService.Target', 'discovery.target'),
  sets('MicroService.EndPoint', 'discovery.endpoint'),
  ...ignored(
    "the nodes store everything themselves, and do not read dtm's store. A gid can be used again after retention.finishedMs, whereas dtm keeps it for ever in SQL",
    'Store.Driver',
  ),
  ...ignored(
    builtIn,
    'Store.Host',
    'Store.Port',
    'Store.User',
    'Store.Password',
    'Store.Db',
    'Store.Schema',
    'Store.MaxOpenConns',
    'Store.MaxIdleConns',
    'Store.ConnMaxLifeTime',
    'Store.RedisPrefix',
    'Store.TransGlobalTable',
    'Store.TransBranchOpTable',
  ),
  ...fromTutorials(builtIn, 'Store.Type', 'Store.Dsn'),
  ...fromTutorials('unknown to dtm as well; listen.host is the address that is bound', 'Host'),
  ...ignored(
    'unfinished transactions are never deleted; finished ones are, see retention.finishedMs',
    'Store.DataExpire',
  ),
  ...ignored(
    'each transaction continues when its time has come, without polling',
    'TransCronInterval',
  ),
  ...ignored('changes of topics take effect at once', 'ConfigUpdateInterval'),
  ...ignored(
    'calls are spread over all addresses of a name, as by default in dtm',
    'GrpcServiceConfig',
  ),
  ...ignored('results are always written in batches', 'UpdateBranchAsyncGoroutineNum'),
  ...ignored(
    'the node does not rotate its log files; use a tool that copies and truncates them',
    'Log.RotationEnable',
    'Log.RotationConfigJSON',
  ),
  ...ignored('the web console is always under /', 'AdminBasePath'),
  ...ignored(unused, 'JsonRpcPort', 'GrpcBalancer'),
  ...ignored(
    `${unused}; Spring Cloud is set up under MicroService, with dtm-driver-springcloud`,
    'HttpMicroService.Driver',
    'HttpMicroService.RegistryType',
    'HttpMicroService.RegistryAddress',
    'HttpMicroService.RegistryOptions',
    'HttpMicroService.Target',
    'HttpMicroService.EndPoint',
  ),
];

export function isInEnvironment(entry: DtmKey): boolean {
  return entry.kind === 'sets' || entry.isFileOnly !== true;
}

/** `Store.MaxOpenConns` → `STORE_MAX_OPEN_CONNS`, as dtm splits camel case. */
export function dtmEnvironmentName(key: string): string {
  return key
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .replace('.', '_')
    .toUpperCase();
}
