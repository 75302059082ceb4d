/**
 * Tests with real Java and Go clients need a JDK with Maven, or Go. Where one is missing, the test
 * is skipped with a line that says so. In the gate and the suites with CI=true that is a failure,
 * so that nothing is released untested.
 */
import { spawnSync } from 'node:child_process'

export type ExternalTool =
  | 'java'
  | 'mvn'
  | 'go'
  | 'python3'
  | 'ip'
  | 'gcc'
  | 'prlimit'
  | 'mount'
  | 'chromium'
  | 'promtool'
  | 'keepalived'
  | 'haproxy'
  | 'curl'
  | 'php'
  | 'openssl'
  | 'redis-server'
  | 'pg_lsclusters'
  | 'systemd-nspawn'
  | 'nft'
  | 'helm'
  | 'kubectl'
  | 'kube-apiserver'
  | 'kube-proxy'
  | 'etcd'
  | 'weed'
  | 'minio'
  | 'tofu'

/** Set by test/runner/run.ts: whatever a test needs must be there. */
export const NEEDS_EVERYTHING: boolean = process.env.RINGLEDGER_TESTS_NEED === 'everything'

const HOW: Readonly<Record<ExternalTool, { args: string[]; install: string }>> = {
  java: { args: ['-version'], install: 'JDK 25' },
  mvn: { args: ['-version'], install: 'Maven 3.10' },
  go: { args: ['version'], install: 'Go 1.27' },
  python3: { args: ['-m', 'pip', '--version'], install: 'Python 3.15 with pip' },
  ip: { args: ['-V'], install: 'iproute2' },
  prlimit: { args: ['--version'], install: 'util-linux' },
  mount: { args: ['--version'], install: 'util-linux' },
  chromium: { args: ['--version'], install: 'Chromium' },
  'systemd-nspawn': { args: ['--version'], install: 'systemd-container' },
  promtool: { args: ['--version'], install: 'Prometheus' },
  keepalived: { args: ['--version'], install: 'keepalived' },
  haproxy: { args: ['-v'], install: 'HAProxy' },
  curl: { args: ['--version'], install: 'curl' },
  php: { args: ['--version'], install: "Debian's php-symfony-amazon-sqs-messenger" },
  openssl: { args: ['version'], install: 'OpenSSL' },
  'redis-server': { args: ['--version'], install: "Debian's redis-server" },
  pg_lsclusters: { args: [], install: "Debian's postgresql" },
  gcc: { args: ['--version'], install: 'GCC 16 and the headers of libc' },
  nft: { args: ['--version'], install: 'nftables' },
  helm: { args: ['version'], install: "Helm, such as conda-forge's kubernetes-helm" },
  kubectl: { args: ['version', '--client'], install: "conda-forge's kubernetes-client" },
  'kube-apiserver': { args: ['--version'], install: "conda-forge's kubernetes-server" },
  'kube-proxy': { args: ['--version'], install: "conda-forge's kubernetes-node" },
  etcd: { args: ['--version'], install: 'etcd' },
  weed: { args: ['version'], install: "conda-forge's seaweedfs" },
  tofu: { args: ['version'], install: "conda-forge's opentofu and terraform-provider-aws" },
  minio: { args: ['--version'], install: "conda-forge's minio-server" },
}

/** `.ci/run` installs these only where micromamba exists, and says so in this variable. */
const OPTIONAL: readonly string[] = process.env.RINGLEDGER_TESTS_MAY_LACK?.split(' ') ?? []

/**
 * For the `skip` option of a test: false if every tool runs, else the reason.
 * @throws Error when one is missing and the run needs everything
 */
export function missingTools(...tools: readonly ExternalTool[]): string | false {
  const missing = tools.filter((tool) => !runs(tool))
  if (missing.length === 0) return false
  const what = missing.map((tool) => `${tool} (install ${HOW[tool].install})`).join(' and ')
  const isNeeded = missing.some((tool) => !OPTIONAL.includes(tool))
  if (NEEDS_EVERYTHING && isNeeded) throw new Error(`this run needs ${what}`)
  return `no ${what}`
}

const known = new Map<ExternalTool, boolean>()

function runs(tool: ExternalTool): boolean {
  let response = known.get(tool)
  if (response === undefined) {
    const { error, status } = spawnSync(tool, HOW[tool].args, { stdio: 'ignore' })
    response = error === undefined && status === 0
    known.set(tool, response)
  }
  return response
}
