/** Starts Kubernetes' own programs: etcd, API server, controllers, scheduler and kube-proxy. */
import { spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../harness/eventually.ts'
import { call, SERVER, TOKEN } from './api.ts'
import { NODE_ADDRESS, SERVICE_RANGE } from './node-network.ts'

export const NODE_NAME = 'node'
const ETCD = 'http://127.0.0.1:2379'
/** On tmpfs: etcd must not wait for the disk that the brokers keep busy. */
const STATE = '/run/netns/.control-plane'

function writeCredentials(directory: string): void {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  writeFileSync(join(directory, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
  writeFileSync(join(directory, 'tokens'), `${TOKEN},admin,1,system:masters\n`)
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: { server: SERVER, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'test', user: { token: TOKEN } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'mq' } }],
    'current-context': 'test',
  }
  writeFileSync(join(directory, 'kubeconfig'), JSON.stringify(config), { mode: 0o600 })
}

export async function startControlPlane(directory: string): Promise<void> {
  const run = (program: string, flags: Record<string, string | number | boolean>): void => {
    const log = openSync(join(directory, `${program}.log`), 'a')
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
    const child = spawn(program, args, {
      cwd: directory,
      stdio: ['ignore', log, log],
      detached: true,
    })
    child.on('exit', (code) => {
      throw new Error(`${program} exited with ${code}`)
    })
  }
  writeCredentials(directory)
  run('etcd', { 'data-dir': STATE, 'listen-client-urls': ETCD, 'advertise-client-urls': ETCD })
  run('kube-apiserver', {
    'etcd-servers': ETCD,
    'cert-dir': 'certificates',
    // Pods reach it too. The cluster's network namespace has no link to the outside.
    'bind-address': '0.0.0.0',
    'authorization-mode': 'RBAC',
    'advertise-address': NODE_ADDRESS,
    'endpoint-reconciler-type': 'none',
    'token-auth-file': 'tokens',
    'service-cluster-ip-range': SERVICE_RANGE,
    'service-account-issuer': 'https://localhost',
    'service-account-key-file': 'accounts.key',
    'service-account-signing-key-file': 'accounts.key',
    // The cache needs progress notifications, which conda-forge's etcd 3.4 does not send.
    'watch-cache': false,
    'disable-admission-plugins': 'TaintNodesByCondition',
  })
  const what = 'the API server'
  await eventually(() => call('GET', '/api/v1/namespaces/default'), { what, pauseMs: 500 })
  await registerNode()
  const client = { kubeconfig: 'kubeconfig', 'leader-elect': false, 'secure-port': 0 }
  // The agent sends no heartbeats.
  run('kube-controller-manager', { ...client, controllers: '*,-node-lifecycle-controller' })
  // It may miss that a pod's claim was bound. By default it retries only when Helm has given up.
  run('kube-scheduler', { ...client, 'pod-max-in-unschedulable-pods-duration': '5s' })
  run('kube-proxy', {
    kubeconfig: 'kubeconfig',
    'proxy-mode': 'nftables',
    'hostname-override': NODE_NAME,
    // These would change settings of the whole machine.
    'conntrack-max-per-core': 0,
    'conntrack-tcp-timeout-established': '0s',
    'conntrack-tcp-timeout-close-wait': '0s',
    'oom-score-adj': 0,
  })
}

async function registerNode(): Promise<void> {
  await call('POST', '/api/v1/nodes', {
    metadata: { name: NODE_NAME, labels: { 'kubernetes.io/hostname': NODE_NAME } },
    status: {
      capacity: { cpu: '64', memory: '256Gi', pods: '110' },
      addresses: [{ type: 'InternalIP', address: NODE_ADDRESS }],
      conditions: [{ type: 'Ready', status: 'True' }],
    },
  })
}
