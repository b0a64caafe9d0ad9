// Validates the tracing settings, and maps the OpenTelemetry variables to them. Platforms set these
// for every process, so our settings win, and an unusable value does not prevent a start.

import { itemsOf } from '../../base/parse.ts';
import { type Config, SCHEMA } from './schema.ts';
import type { Findings } from './sources.ts';
import { parseSetting, valueExcerpt } from './values.ts';

type Key = keyof Config['tracing'];
type Environment = Readonly<Record<string, string | undefined>>;
interface EnvironmentValue {
  readonly name: string;
  readonly value: string;
}
type EnvironmentValues = Partial<Record<Key, EnvironmentValue | undefined>>;
type Convert = (value: string) => string;

const OTHER_EXPORTERS = ['zipkin', 'jaeger', 'console', 'logging', 'otlp/stdout'];
const HEADER_NAME = /^[\w!#$%&'*+./^`|~-]+$/;
const SAMPLER = /^(parentbased_)?(always_on|always_off|traceidratio)$/;

/** Reads `name=value,name=value`. Undefined: the text has another form. */
export function readPairs(text: string): Readonly<Record<string, string>> | undefined {
  const pairs = new Map<string, string>();
  for (const item of text.split(',').filter((one) => one.trim() !== '')) {
    const [, name, value = ''] = /^([^=]+)=(.*)$/.exec(item.trim()) ?? [];
    if (name === undefined) return undefined;
    try {
      pairs.set(decodeURIComponent(name.trim()), decodeURIComponent(value.trim()));
    } catch {
      return undefined;
    }
  }
  return Object.fromEntries(pairs);
}

function isEndpoint(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password } = new URL(text);
  return /^https?:$/.test(protocol) && username + password === '';
}

function problemOf(key: Key, value: string): string | undefined {
  const hidden = 'it is not shown here, because it may have a secret';
  if (key === 'endpoint' && value !== '' && !isEndpoint(value)) {
    return `must be an http or https URL without a user or a password; ${hidden}`;
  }
  if (key === 'headers' || key === 'resourceAttributes') {
    const pairs = readPairs(value);
    const fits = (name: string): boolean => key !== 'headers' || HEADER_NAME.test(name);
    if (pairs === undefined || !Object.keys(pairs).every(fits))
      return `must be like "name=value,name=value"; ${hidden}`;
  }
  const parsed = parseSetting(value, SCHEMA.tracing[key]);
  return parsed.ok ? undefined : parsed.problem;
}

export function tracingProblems({ tracing }: Config): readonly string[] {
  return (['endpoint', 'headers', 'resourceAttributes'] as const).flatMap((key) => {
    const problem = problemOf(key, tracing[key]);
    return problem === undefined ? [] : [`tracing.${key} ${problem}`];
  });
}

/** Must be called after all other sources are read. */
export function readOtelEnvironment(environment: Environment, findings: Findings): void {
  const variables = new Variables(environment, findings);
  if (variables.isTracingDisabled()) return;
  const all = {
    ...collectorOf(variables, findings),
    resourceAttributes: attributesOf(variables),
    ...samplingOf(variables),
  };
  for (const [key, variable] of Object.entries(all)) {
    const path = `tracing.${key}`;
    if (variable === undefined || findings.assignments.some((one) => one.path === path)) continue;
    const origin = `environment ${variable.name}`;
    findings.assignments.push({ path, origin, rank: 'environment', ...variable });
  }
}

/** As the specification demands, an unusable variable counts as unset, with a warning. */
class Variables {
  readonly #environment: Environment;
  readonly #findings: Findings;

  constructor(environment: Environment, findings: Findings) {
    this.#environment = environment;
    this.#findings = findings;
  }

  text(name: string): string {
    return this.#environment[name]?.trim() ?? '';
  }

  warn(name: string, message: string): void {
    this.#findings.warnings.push(`environment ${name} ${message}`);
  }

  setting(
    key: Key,
    name: string,
    convert: Convert = (value) => value,
  ): EnvironmentValue | undefined {
    if (this.text(name) === '') return undefined;
    const value = convert(this.text(name));
    const problem = problemOf(key, value);
    if (problem === undefined) return { name, value };
    this.warn(name, `is ignored: it ${problem}`);
    return undefined;
  }

  /** Reads the traces-specific OTLP variable, or else the general one. */
  exporterSetting(
    key: Key,
    suffix: string,
    convert?: Convert,
    general = convert,
  ): EnvironmentValue | undefined {
    return (
      this.setting(key, `OTEL_EXPORTER_OTLP_TRACES_${suffix}`, convert) ??
      this.setting(key, `OTEL_EXPORTER_OTLP_${suffix}`, general)
    );
  }

  isTracingDisabled(): boolean {
    const disabled = this.text('OTEL_SDK_DISABLED').toLowerCase();
    if (disabled === 'true') return true;
    if (disabled !== '' && disabled !== 'false')
      this.warn(
        'OTEL_SDK_DISABLED',
        `is ignored: it must be true or false, not ${valueExcerpt(disabled)}`,
      );
    const name = 'OTEL_TRACES_EXPORTER';
    const exporters = itemsOf(this.text(name).toLowerCase());
    if (exporters.length === 0 || exporters.includes('otlp')) return false;
    if (exporters.includes('none')) return true;
    const isOtherExporter = exporters.some((one) => OTHER_EXPORTERS.includes(one));
    const effect = isOtherExporter ? 'turns the OTEL_ variables off' : 'is ignored';
    this.warn(
      name,
      `${effect}: only otlp and none are supported, not ${valueExcerpt(this.text(name))}`,
    );
    return isOtherExporter;
  }
}

function originOf(url: unknown): string | undefined {
  return typeof url === 'string' && URL.canParse(url) ? new URL(url).origin : undefined;
}

function collectorOf(variables: Variables, { assignments }: Findings): EnvironmentValues {
  const withPath: Convert = (base) => `${base.replace(/\/$/, '')}/v1/traces`;
  const endpoint = variables.exporterSetting('endpoint', 'ENDPOINT', undefined, withPath);
  const explicit = (key: Key) => assignments.findLast(({ path }) => path === `tracing.${key}`);
  const explicitEndpoint = explicit('endpoint');
  // Ignores the variables if our settings name another collector. Their headers hold credentials
  // for the platform's collector, which no other collector may see.
  if (explicitEndpoint && endpoint && originOf(explicitEndpoint.value) !== originOf(endpoint.value))
    return {};
  const named = ['TRACES_PROTOCOL', 'PROTOCOL']
    .map((suffix) => `OTEL_EXPORTER_OTLP_${suffix}`)
    .find((name) => variables.text(name) !== '');
  // With the protocol grpc, the endpoint is a gRPC port, where our HTTP exports would always fail.
  if (named && explicit('protocol') === undefined && lower(variables.text(named)) === 'grpc') {
    variables.warn(named, 'is grpc, which is not supported, so its collector is not used');
    return {};
  }
  return {
    endpoint,
    protocol: explicit('protocol')
      ? undefined
      : variables.exporterSetting('protocol', 'PROTOCOL', lower),
    headers: variables.exporterSetting('headers', 'HEADERS'),
    compression: variables.exporterSetting('compression', 'COMPRESSION', lower),
    timeoutMs: variables.exporterSetting('timeoutMs', 'TIMEOUT'),
    authoritiesFile: variables.exporterSetting('authoritiesFile', 'CERTIFICATE'),
    certificatesFile: variables.exporterSetting('certificatesFile', 'CLIENT_CERTIFICATE'),
    privateKeyFile: variables.exporterSetting('privateKeyFile', 'CLIENT_KEY'),
  };
}

function lower(text: string): string {
  return text.toLowerCase();
}

function attributesOf(variables: Variables): EnvironmentValue | undefined {
  const attributes = variables.setting('resourceAttributes', 'OTEL_RESOURCE_ATTRIBUTES');
  const service = variables.setting(
    'resourceAttributes',
    'OTEL_SERVICE_NAME',
    (name) => `service.name=${encodeURIComponent(name)}`,
  );
  return attributes && service
    ? { name: attributes.name, value: `${attributes.value},${service.value}` }
    : (attributes ?? service);
}

function samplingOf(variables: Variables): EnvironmentValues {
  const name = 'OTEL_TRACES_SAMPLER';
  const value = variables.text(name);
  if (value === '') return {};
  const [, parentBased, rule] = SAMPLER.exec(lower(value)) ?? [];
  if (rule === undefined) {
    variables.warn(
      name,
      `is ignored: it must be always_on, always_off or traceidratio, with or without parentbased_, not "${value}"`,
    );
    return {};
  }
  // Normalizes notations such as .5 and 1e-7.
  const asDecimal: Convert = (text) =>
    Number.isNaN(Number(text)) ? text : Number(text).toFixed(15);
  return {
    followClients: { name, value: String(parentBased !== undefined) },
    sampleRatio:
      rule === 'traceidratio'
        ? variables.setting('sampleRatio', `${name}_ARG`, asDecimal)
        : { name, value: rule === 'always_on' ? '1' : '0' },
  };
}
