/** The metrics settings of `broker-keys.ts`, and their parsed form. */
import {
  booleanSetting,
  checkBindAddress,
  choiceSetting,
  integerSetting,
  type Setting,
  type SettingValues,
  secretSetting,
  textSetting,
} from '@ringledger/base'
import type { MetricsAccess } from '@ringledger/network'

/** Where and how the broker exposes its metrics. */
export interface MetricsSettings extends MetricsAccess {
  readonly host: string
  readonly port: number
  /** The port was set explicitly, so the start fails if it is in use. */
  readonly isPortNamed: boolean
  /** Added to every series. */
  readonly labels: Readonly<Record<string, string>>
  /** Maximum number of series of one metric; further ones are merged. */
  readonly maxSeries: number
  /** Absent: metrics are only scraped. */
  readonly push?: PushSettings
}

/** How a broker pushes its metrics. */
export type PushSettings = {
  readonly intervalMs: number
  /** Delta temporality: counters report the increase since the last export. */
  readonly inDelta: boolean
  /** Maximum number of data points in one export request. */
  readonly maxPoints: number
} & (
  | { readonly to: 'log' }
  | {
      readonly to: 'collector'
      readonly collector: {
        /** `http://host:port` for plaintext, `host:port` for TLS. */
        readonly target: string
        readonly headers: Readonly<Record<string, string>>
        readonly timeoutMs: number
      }
    }
)

const LABEL_NAME = /^[a-zA-Z_][a-zA-Z0-9_]*$/
const HEADER_NAME = /^[a-zA-Z0-9_.-]+$/

export class MetricsSchema {
  readonly metricsExporterType: Setting<'PROM' | 'DISABLE' | 'OTLP_GRPC' | 'LOG'> = choiceSetting({
    doc: "PROM: serve metrics to Prometheus (docs/operate/metrics.md). OTLP_GRPC: also push them to an OpenTelemetry collector. LOG: also write them to the log. DISABLE: no metrics and no port. RocketMQ's default: DISABLE.",
    defaultValue: 'PROM',
    choices: ['PROM', 'DISABLE', 'OTLP_GRPC', 'LOG'],
  })
  readonly metricsPromExporterPort: Setting<number> = integerSetting({
    doc: 'Port for Prometheus and health checks. If it is set explicitly and in use, the broker does not start. If the default is in use, the broker takes the next free port and logs it.',
    defaultValue: 5557,
    min: 1,
    max: 65535,
  })
  readonly metricsPromExporterHost: Setting<string> = textSetting({
    doc: 'Local address of the metrics port; 0.0.0.0 means all. Default: 127.0.0.1, or, as in RocketMQ, reachable at bindAddress if metricsExporterType=PROM is set explicitly.',
    defaultValue: '',
    check: checkBindAddress,
  })
  readonly metricsToken: Setting<string> = secretSetting({
    doc: 'The bearer token for /metrics (docs/operate/metrics.md#access). Default: the environment variable RINGLEDGER_METRICS_TOKEN. Without one, a broker with authentication serves only health checks. RingLedger only.',
    defaultValue: '',
  })
  readonly metricsLabel: Setting<string> = pairsSetting(
    'Labels added to every metric: name:value,name:value.',
    LABEL_NAME,
    'a label: letters, digits and _',
  )
  readonly metricsOtelCardinalityLimit: Setting<number> = integerSetting({
    doc: "Maximum number of time series of one metric; further ones are merged into one. RocketMQ's default: 50000.",
    defaultValue: 10_000,
    min: 1,
    max: 1_000_000,
    takesNearest: true,
  })
  readonly metricsGrpcExporterTarget: Setting<string> = textSetting({
    doc: 'Address of the collector for metricsExporterType=OTLP_GRPC: http://host:4317 for plaintext, host:4317 for TLS.',
    defaultValue: '',
    check: (text) => {
      const url = text === '' || URL.canParse(text.startsWith('http') ? text : `https://${text}`)
      return url ? undefined : `"${text}" is not host:port`
    },
  })
  // Secret, because a collector may authenticate its clients by a token in a header.
  readonly metricsGrpcExporterHeader: Setting<string> = secretSetting({
    doc: 'Headers sent to the collector: name:value,name:value.',
    defaultValue: '',
    check: (text) =>
      typeof parsePairs(text, HEADER_NAME, 'a header') === 'string'
        ? 'must be name:value,name:value; a name has letters, digits, - and _'
        : undefined,
  })
  readonly metricGrpcExporterTimeOutInMills: Setting<number> = integerSetting({
    doc: 'Timeout of an export to the collector.',
    unit: 'ms',
    defaultValue: 3_000,
    min: 1,
    max: 600_000,
    takesNearest: true,
  })
  readonly metricGrpcExporterIntervalInMills: Setting<number> = integerSetting({
    doc: 'Interval between exports to the collector.',
    unit: 'ms',
    defaultValue: 60_000,
    min: 100,
    max: 86_400_000,
    takesNearest: true,
  })
  readonly metricLoggingExporterIntervalInMills: Setting<number> = integerSetting({
    doc: 'Interval between log lines with metricsExporterType=LOG.',
    unit: 'ms',
    defaultValue: 10_000,
    min: 100,
    max: 86_400_000,
    takesNearest: true,
  })
  readonly metricsExportBatchMaxDataPoints: Setting<number> = integerSetting({
    doc: 'Maximum number of time series in one export request; more are sent in several.',
    defaultValue: 1_000,
    min: 1,
    max: 1_000_000,
    takesNearest: true,
  })
  readonly metricsInDelta: Setting<boolean> = booleanSetting({
    doc: 'Use delta temporality for pushed and logged metrics: counts since the last export. Prometheus always gets cumulative values.',
    defaultValue: false,
  })
}

type MetricsKeys = SettingValues<MetricsSchema>

/** `isTypeNamed`: metricsExporterType is set explicitly. */
export function defaultMetricsHost(bindAddress: string, isTypeNamed: boolean): string {
  return isTypeNamed ? bindAddress : '127.0.0.1'
}

/** `isPortNamed`: metricsPromExporterPort is set explicitly. */
export function metricsOf(
  keys: MetricsKeys,
  isPortNamed: boolean,
  access: MetricsAccess,
): { metrics?: MetricsSettings } {
  if (keys.metricsExporterType === 'DISABLE') return {}
  const push = pushOf(keys)
  return {
    metrics: {
      host: keys.metricsPromExporterHost,
      port: keys.metricsPromExporterPort,
      isPortNamed,
      ...access,
      labels: pairsOf(keys.metricsLabel, LABEL_NAME),
      maxSeries: keys.metricsOtelCardinalityLimit,
      ...(push === undefined ? {} : { push }),
    },
  }
}

function pushOf(keys: MetricsKeys): MetricsSettings['push'] {
  const { metricsInDelta: inDelta, metricsExportBatchMaxDataPoints: maxPoints } = keys
  if (keys.metricsExporterType === 'LOG') {
    const intervalMs = keys.metricLoggingExporterIntervalInMills
    return { to: 'log', intervalMs, inDelta, maxPoints }
  }
  const target = keys.metricsGrpcExporterTarget
  if (keys.metricsExporterType !== 'OTLP_GRPC' || target === '') return undefined
  const headers = pairsOf(keys.metricsGrpcExporterHeader, HEADER_NAME)
  const collector = { target, headers, timeoutMs: keys.metricGrpcExporterTimeOutInMills }
  const intervalMs = keys.metricGrpcExporterIntervalInMills
  return { to: 'collector', collector, intervalMs, inDelta, maxPoints }
}

/** For a value that is already validated. */
function pairsOf(text: string, nameForm: RegExp): Record<string, string> {
  const pairs = parsePairs(text, nameForm, '')
  return typeof pairs === 'string' ? {} : pairs
}

function pairsSetting(doc: string, nameForm: RegExp, what: string): Setting<string> {
  const check = (text: string): string | undefined => {
    const pairs = parsePairs(text, nameForm, what)
    return typeof pairs === 'string' ? pairs : undefined
  }
  return textSetting({ doc, defaultValue: '', check })
}

/** Returns the pairs, or an error message. */
function parsePairs(text: string, nameForm: RegExp, what: string): Record<string, string> | string {
  const pairs: Record<string, string> = {}
  for (const pair of text.split(',').filter((part) => part.trim() !== '')) {
    const [name = '', value, ...more] = pair.split(':').map((part) => part.trim())
    if (value === undefined || more.length > 0) return `"${pair}" is not name:value`
    if (!nameForm.test(name)) return `"${name}" is not a valid name for ${what}`
    pairs[name] = value
  }
  return pairs
}
