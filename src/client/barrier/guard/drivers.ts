// Proxies of pg's and mysql2's connections, which pass every statement through a Guard. Each call
// gets its own, so its late statements cannot reach the connection's next transaction.

import type { Guard } from './guard.ts';

type Method = (...args: unknown[]) => unknown;
type Members = Record<PropertyKey, unknown>;

/** One way to send a statement. */
interface Route {
  /** The property of a query object that has its text. */
  readonly textKey: 'text' | 'sql';
  readonly send: Method;
  /** Absent if the text cannot be replaced. */
  readonly sendReplaced?: Method;
  /** Reports an error in the way that the driver would. */
  readonly fail: (error: Error, args: unknown[]) => unknown;
}

const isMethod = (value: unknown): value is Method => typeof value === 'function';
const isObject = (value: unknown): value is Members => typeof value === 'object' && value !== null;
const member = (value: unknown, key: string): unknown => (isObject(value) ? value[key] : undefined);
const ignore = (): undefined => undefined;
const reject = (error: Error): Promise<never> => Promise.reject(error);

/** Not by `then`: mysql2's commands have one that throws. */
function isQueryPromise(result: unknown): result is Promise<unknown> {
  return isMethod(member(result, 'finally'));
}

function method(target: object, key: string): Method {
  return (...args) => (member(target, key) as Method).apply(target, args);
}

/** Replaces those of the `overrides` that the target has. */
function overlay<T extends object>(target: T, overrides: Members): T {
  const proxy: T = new Proxy(target, {
    get(_, key) {
      const value = (target as Members)[key];
      if (value !== undefined && Object.hasOwn(overrides, key)) return overrides[key];
      if (!isMethod(value) || key === 'constructor') return value;
      return new Proxy(value, {
        apply(_method, _this, args: unknown[]) {
          // A method may use private fields, which a proxy lacks.
          const result = value.apply(target, args);
          return result === target ? proxy : result;
        },
      });
    },
    // A wrapper around a guarded method must not outlive the call on the pooled connection.
    set: (_, key, value) =>
      Reflect.set(Object.hasOwn(overrides, key) ? overrides : target, key, value),
  });
  return proxy;
}

/** A cursor, a stream or another object that reports its own progress. */
const isCommand = (query: unknown): boolean =>
  isMethod(member(query, 'emit') ?? member(query, 'submit'));

/** Sends a statement, and makes the call wait for its promise or callback. */
function sendTracked(guard: Guard, send: Method, args: unknown[]): unknown {
  const callback = isCommand(args[0]) ? undefined : args.find(isMethod);
  let settle: () => void = ignore;
  const calledBack = new Promise<void>((resolve) => {
    settle = resolve;
  });
  function tracked(this: unknown, ...results: unknown[]): unknown {
    settle();
    return guard.within(() => callback?.apply(this, results));
  }
  const result = send(...args.map((arg) => (isMethod(arg) && arg === callback ? tracked : arg)));
  if (isQueryPromise(result)) return guard.track(result);
  if (callback !== undefined) void guard.track(calledBack);
  return result;
}

function guarded(owner: Guard, { textKey, send, sendReplaced, fail }: Route): Method {
  return (...args) => {
    const guard = owner.forCaller();
    const [query, ...rest] = args;
    const text = isObject(query) ? (query[textKey] ?? member(query['cursor'], textKey)) : query;
    const sql = typeof text === 'string' ? text : '';
    const admitted = guard.admit(sql);
    if (typeof admitted !== 'string') return fail(admitted, args);
    if (admitted === sql) return sendTracked(guard, send, args);
    if (sendReplaced === undefined || isCommand(query)) {
      return fail(guard.forbid(`send "${sql}" as a plain query`), args);
    }
    const check = (error: unknown): void => {
      if (isObject(error)) guard.forbid(`the savepoint for "${sql}" failed`, error);
    };
    const watch = (callback: unknown): unknown => {
      if (!isMethod(callback)) return callback;
      return (error: unknown, ...results: unknown[]) => {
        check(error);
        return callback(error, ...results);
      };
    };
    // pg binds a name to one text.
    const replaced = isObject(query)
      ? { ...query, [textKey]: admitted, name: undefined, callback: watch(query['callback']) }
      : admitted;
    const result = sendTracked(guard, sendReplaced, [replaced, ...rest.map(watch)]);
    if (isQueryPromise(result)) result.catch(check);
    return result;
  };
}

export function guardPostgres<Client extends object>(client: Client, guard: Guard): Client {
  const send = method(client, 'query');
  const fail: Route['fail'] = (error, [query, ...rest]) => {
    const callback = rest.find(isMethod) ?? member(query, 'callback');
    if (isObject(query) && isMethod(query['submit'])) {
      query['callback'] ??= callback;
      process.nextTick(method(query, 'handleError'), error, member(client, 'connection'));
      return query;
    }
    if (!isMethod(callback)) return reject(error);
    process.nextTick(callback, error);
    return undefined;
  };
  return overlay(client, {
    query: guarded(guard, { textKey: 'text', send, sendReplaced: send, fail }),
    release: ignore,
    end: (...args: unknown[]) =>
      guard.isClosed ? succeed(...args) : method(client, 'end')(...args),
  });
}

/** Also guards the callback connection within, which Knex, Kysely and streams use. */
export function guardMysql<Connection extends object>(
  connection: Connection,
  guard: Guard,
): Connection {
  const core = member(connection, 'connection');
  const proxy: Connection = overlay(connection, {
    ...mysqlMethods(connection, guard, reject),
    connection: isObject(core)
      ? overlay(core, { ...mysqlMethods(core, guard, failCallback), promise: () => proxy })
      : core,
  });
  return proxy;
}

function mysqlMethods(target: object, guard: Guard, fail: Route['fail']): Members {
  const route = { textKey: 'sql', fail } as const;
  const sendReplaced = method(target, 'query');
  const query = guarded(guard, { ...route, send: sendReplaced, sendReplaced });
  const forbidden =
    (name: string): Method =>
    (...args) =>
      fail(guard.forCaller().forbid(`${name}() would end the transaction`), args);
  const guardPrepared = (statement: unknown): unknown => {
    if (!isObject(statement)) return statement;
    const send: Method = (_text, ...args) => method(statement, 'execute')(...args);
    // Its text was checked when it was prepared.
    return overlay(statement, { execute: guarded(guard, { ...route, send }).bind(undefined, '') });
  };
  const prepare: Method = (options, callback) => {
    const send = method(target, 'prepare');
    if (fail === reject) return (send(options) as Promise<unknown>).then(guardPrepared);
    return send(options, (error: unknown, statement: unknown) => {
      if (isMethod(callback)) callback(error, guardPrepared(statement));
    });
  };
  return {
    query,
    execute: guarded(guard, { ...route, send: method(target, 'execute'), sendReplaced }),
    prepare: guarded(guard, { ...route, send: prepare }),
    beginTransaction: query.bind(undefined, 'BEGIN'),
    commit: query.bind(undefined, 'COMMIT'),
    rollback: query.bind(undefined, 'ROLLBACK'),
    reset: forbidden('reset'),
    changeUser: forbidden('changeUser'),
    destroy: () => (guard.isClosed ? undefined : method(target, 'destroy')()),
    // Each of these would return the connection to the pool, with its transaction open.
    release: ignore,
    end: succeed,
    [Symbol.dispose]: ignore,
    [Symbol.asyncDispose]: succeed,
  };
}

function failCallback(error: Error, args: unknown[]): void {
  const callback = args.find(isMethod) ?? member(args[0], 'onResult');
  if (!isMethod(callback)) throw error;
  process.nextTick(callback, error);
}

function succeed(...[callback]: unknown[]): Promise<void> {
  if (isMethod(callback)) process.nextTick(callback);
  return Promise.resolve();
}
