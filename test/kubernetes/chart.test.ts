/** What the Helm chart renders, without a cluster. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { parse, parseAllDocuments } from 'yaml'
import { manifests } from '../../scripts/kubernetes-manifests.mjs'
import { missingTools } from '../support/external-tools.ts'
import { ROOT, runCommand } from '../support/run-command.ts'

const directory = mkdtempSync(join(tmpdir(), 'chart-'))
after(() => rmSync(directory, { recursive: true }))
const deployed = (path) => readFileSync(join(ROOT, 'deploy', path), 'utf8')

/** Returns a function that finds an object by kind and name. */
function render(values, ...flags) {
  const args = ['template', 'mq', join(ROOT, 'deploy/helm'), '-f', '-', ...flags]
  const input = JSON.stringify(values)
  const { status, stdout, stderr } = spawnSync('helm', args, { input, encoding: 'utf8' })
  if (status !== 0) throw new Error(stderr)
  const all = parseAllDocuments(stdout).map((one) => one.toJS())
  return (kind, name) => all.find((one) => one?.kind === kind && one.metadata.name === name)
}

test('the chart has the version of the package', () => {
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  const chart = parse(deployed('helm/Chart.yaml'))
  assert.deepEqual([chart.version, chart.appVersion], [version, version])
})

describe('the chart', { skip: missingTools('helm') }, () => {
  test('is the source of the plain manifests (npm run manifests)', () => {
    for (const [name, text] of Object.entries(manifests())) {
      assert.equal(deployed(`kubernetes/${name}`), text)
    }
  })

  test('writes settings that the broker accepts without a warning', async () => {
    const find = render({
      broker: { settings: { mappedFileSizeCommitLog: 1073741824, fileReservedTime: 1 } },
      brokerGroups: { 'broker-b': { replicas: 5, settings: { fileReservedTime: 48 } } },
    })
    const path = join(directory, 'broker.conf')
    writeFileSync(path, atob(find('Secret', 'mq').data['broker-b.conf']))
    const { code, stdout, stderr } = await runCommand('bin/mqbroker', [
      '-c',
      path,
      'dLegerSelfId=n4',
      '-p',
    ])
    assert.deepEqual([code, stderr], [0, ''])
    for (const setting of [
      /^brokerName=broker-b$/m,
      /;n4-mq-broker-b-4.mq-broker-b\\?:40911$/m,
      /^fileReservedTime=48$/m,
      /^authorizationEnabled=true$/m,
    ]) {
      assert.match(stdout, setting)
    }
    assert.equal(find('PodDisruptionBudget', 'mq-broker-b').spec.minAvailable, 3)
  })

  test('gives a witness its own size and place, and counts it for the majority', async () => {
    const find = render({
      brokerGroups: { 'broker-a': { replicas: 2, witness: true } },
      witness: { storage: { size: '5Gi' }, nodeSelector: { site: 'third' } },
      objectStore: { bucket: 'b', existingSecret: 's3' },
    })
    const path = join(directory, 'witness.conf')
    writeFileSync(path, atob(find('Secret', 'mq').data['broker.conf']))
    const printed = await runCommand('bin/mqbroker', ['-c', path, 'dLegerSelfId=n9', '-p'])
    assert.deepEqual([printed.code, printed.stderr], [0, ''])
    assert.match(printed.stdout, /^dLegerWitnesses=n9$/m)
    const { template, volumeClaimTemplates } = find('StatefulSet', 'mq-witness').spec
    assert.equal(volumeClaimTemplates[0].spec.resources.requests.storage, '5Gi')
    assert.deepEqual(template.spec.nodeSelector, { site: 'third' })
    assert.equal(template.spec.containers[0].envFrom, undefined)
    assert.notDeepEqual(find('Service', 'mq-group').spec.selector, template.metadata.labels)
    const { minAvailable, selector } = find('PodDisruptionBudget', 'mq').spec
    assert.deepEqual([minAvailable, selector.matchExpressions[0].values], [2, ['mq', 'mq-witness']])
    assert.deepEqual(find('NetworkPolicy', 'mq').spec.ingress[1].from, [{ podSelector: selector }])
  })

  test('gives a new broker group with a witness three voters, and updates the witness', () => {
    const brokerGroups = { 'broker-a': { witness: true } }
    const find = render({ brokerGroups })
    const [peers] = /^dLegerPeers=.*/m.exec(atob(find('Secret', 'mq').data['broker.conf']))
    assert.deepEqual(peers.match(/n\d(?=-)/g), ['n0', 'n1', 'n9'])
    assert.equal(find('StatefulSet', 'mq').spec.replicas, 2)
    const name = 'mq-witness-update'
    assert.match(find('Job', name).metadata.annotations['helm.sh/hook'], /post-upgrade/)
    const deleting = find('Role', name).rules.filter(({ verbs }) => verbs.includes('delete'))
    assert.deepEqual(
      deleting.map(({ resourceNames }) => resourceNames),
      [['mq-witness-0']],
    )
    for (const values of [{ witness: { updateJob: false } }, { maintenance: 'mq-1' }])
      assert.equal(render({ brokerGroups, ...values })('Job', name), undefined)
  })

  test('lets a full disk reject sends, unless the values say otherwise', () => {
    const ruleOf = (settings, ...flags) => {
      const { data } = render({ broker: { settings } }, ...flags)('Secret', 'mq')
      return /^cleanFileForciblyEnable=(.*)$/m.exec(atob(data['broker.conf']))?.[1]
    }
    assert.equal(ruleOf({}), 'false')
    assert.equal(ruleOf({ cleanFileForciblyEnable: true }), 'true')
    assert.equal(ruleOf({}, '--is-upgrade'), 'false')
  })

  test('listens on and advertises IPv6', () => {
    const find = render({
      ipv6: true,
      external: { enabled: true },
      brokerGroups: { 'broker-a': { externalHost: 'fd00::' } },
    })
    const containerOf = (kind, name) => find(kind, name).spec.template.spec.containers[0]
    const { command, env } = containerOf('StatefulSet', 'mq')
    assert.ok(command.includes('groupAddress=[fd00::]:10901'))
    assert.ok(command.includes('brokerIP1=$(POD_IP)'))
    const podIp = env.find(({ name }) => name === 'POD_IP')
    assert.equal(podIp.valueFrom.fieldRef.fieldPath, 'status.podIP')
    assert.ok(containerOf('StatefulSet', 'mq-namesrv').command.includes('bindAddress=::'))
    assert.ok(containerOf('Deployment', 'mq-console').command.includes('--host=::'))
    assert.equal(find('Service', 'mq-external').spec.loadBalancerIP, 'fd00::')
  })

  test('restarts a broker group for its own settings, and not for another broker group', () => {
    const podOf = (values) => render(values)('StatefulSet', 'mq').spec.template
    assert.deepEqual(podOf({ brokerGroups: { b: { settings: { deleteWhen: '05' } } } }), podOf({}))
    assert.notDeepEqual(podOf({ broker: { settings: { deleteWhen: '05' } } }), podOf({}))
  })

  test('leaves out what is disabled, and a budget that would block every drain', () => {
    const find = render({
      brokerGroups: { 'broker-a': null, solo: { replicas: 1 } },
      broker: { storage: { className: 'fast' } },
      auth: { enabled: false },
      console: { enabled: false },
    })
    const [claim] = find('StatefulSet', 'mq-solo').spec.volumeClaimTemplates
    assert.equal(claim.spec.storageClassName, 'fast')
    assert.equal(find('StatefulSet', 'mq'), undefined)
    assert.equal(find('PodDisruptionBudget', 'mq-solo'), undefined)
    assert.equal(find('Deployment', 'mq-console'), undefined)
    const files = Object.values(find('Secret', 'mq').data).map(atob)
    assert.doesNotMatch(files.join(), /authentication|SECRET/i)
    for (const name of ['mq-solo', 'mq-namesrv']) {
      const [{ command }] = find('StatefulSet', name).spec.template.spec.containers
      assert.ok(command.includes('allowAnonymous=true'))
    }
    const [settings] = find('Pod', 'mq-test').spec.volumes
    for (const { key } of settings.secret.items ?? []) assert.ok(find('Secret', 'mq').data[key])
  })

  test('gives Prometheus the token that every metrics port requires', () => {
    const enabled = { enabled: true }
    const find = render({ monitoring: { serviceMonitor: true }, relay: enabled, sqs: enabled })
    const { credentials } = find('ServiceMonitor', 'mq').spec.endpoints[0].authorization
    assert.match(atob(find('Secret', credentials.name).data[credentials.key]), /^\w{24}$/)
    const servers = [
      find('StatefulSet', 'mq'),
      find('Deployment', 'mq-relay'),
      find('Deployment', 'mq-sqs'),
    ]
    for (const { spec } of servers) {
      const { env } = spec.template.spec.containers[0]
      const { valueFrom } = env.find(({ name }) => name === 'RINGLEDGER_METRICS_TOKEN')
      assert.deepEqual(valueFrom.secretKeyRef, { ...credentials, optional: true })
    }
  })

  test('gives the Prometheus Operator the alert rules and the metrics port', () => {
    const find = render({ monitoring: { rules: true, serviceMonitor: true } })
    assert.deepEqual(
      find('PrometheusRule', 'mq').spec,
      parse(deployed('helm/files/alert-rules.yml')),
    )
    const { selector, endpoints } = find('ServiceMonitor', 'mq').spec
    const { metadata, spec } = find('Service', 'mq')
    assert.deepEqual(selector.matchExpressions[0].values, [metadata.labels.app])
    assert.equal(spec.ports.find(({ name }) => name === endpoints[0].port).port, 5557)
  })

  test('serves the VIP channel beside each client port', () => {
    const find = render({
      external: { enabled: true },
      brokerGroups: { 'broker-a': { externalHost: 'a.example.com' } },
    })
    const portsOf = ({ ports }) => ports.map(({ port }) => port)
    for (const name of ['mq-group', 'mq-external']) {
      assert.deepEqual(portsOf(find('Service', name).spec), [10901, 10899])
    }
    assert.deepEqual(portsOf(find('Service', 'mq-namesrv-external').spec), [9876])
    const [clients] = find('NetworkPolicy', 'mq').spec.ingress
    assert.deepEqual(portsOf(clients), [10899, 10901, 10909, 10911, 5557])
  })

  test('leads the group addresses to relays, and restarts no broker for that', () => {
    const values = {
      external: { enabled: true },
      brokerGroups: { 'broker-a': { externalHost: 'a.example' }, b: { externalHost: 'b.example' } },
      monitoring: { serviceMonitor: true },
      tls: { existingSecret: 'tls' },
    }
    const find = render({ ...values, relay: { enabled: true } })
    const before = render(values)
    const prepared = render({ ...values, relay: { enabled: true, serves: false } })
    for (const [set, brokerName] of [
      ['mq', 'broker-a'],
      ['mq-b', 'b'],
    ]) {
      const { metadata, spec } = find('Deployment', `${set}-relay`).spec.template
      const [{ command, env }] = spec.containers
      assert.ok(command.join(' ').includes(`-b ${brokerName} --listen=0.0.0.0:10901`))
      assert.match(env.at(-1).value, /tls.server.mode=enforcing/)
      assert.deepEqual(
        spec.volumes.map(({ name }) => name),
        ['tmp', 'tls'],
        'no credentials',
      )
      assert.ok(prepared('Deployment', `${set}-relay`))
      assert.equal(before('Deployment', `${set}-relay`), undefined)
      for (const name of [`${set}-group`, `${set}-external`]) {
        assert.deepEqual(find('Service', name).spec.selector, metadata.labels)
        assert.deepEqual(prepared('Service', name), before('Service', name))
      }
      assert.deepEqual(find('StatefulSet', set), before('StatefulSet', set))
      const [{ values: scraped }] = find('ServiceMonitor', 'mq').spec.selector.matchExpressions
      assert.ok(scraped.includes(find('Service', `${set}-relay`).metadata.labels.app))
    }
    const stopped = render({ relay: { enabled: true }, maintenance: 'mq-0' })
    assert.equal(stopped('Deployment', 'mq-relay').spec.replicas, 0)
  })

  test('runs SQS gateways only on request, and restarts no broker for that', () => {
    const values = { monitoring: { serviceMonitor: true }, tls: { existingSecret: 'tls' } }
    const find = render({ ...values, sqs: { enabled: true, publicUrl: 'https://q.example' } })
    const before = render(values)
    assert.equal(before('Deployment', 'mq-sqs'), undefined)
    assert.deepEqual(find('StatefulSet', 'mq'), before('StatefulSet', 'mq'))
    const { metadata, spec } = find('Deployment', 'mq-sqs').spec.template
    const [{ command, env }] = spec.containers
    assert.equal(command.at(-1), '--public-url=https://q.example')
    assert.match(env.at(-1).value, /tls.enable=true.*tls.server.mode=enforcing/)
    assert.deepEqual(find('Service', 'mq-sqs').spec.selector, metadata.labels)
    assert.ok(
      find('ServiceMonitor', 'mq').spec.selector.matchExpressions[0].values.includes('mq-sqs'),
    )
    assert.throws(() => render({ brokerGroups: { sqs: {} }, sqs: { enabled: true } }), /collides/)
  })

  test('gives the bucket to brokers and to the maintenance pod', () => {
    const objectStore = {
      bucket: 'b',
      pathStyle: true,
      existingSecret: 's3',
      serviceAccountName: 'a',
    }
    const find = render({ objectStore, maintenance: 'mq-0' })
    const config = atob(find('Secret', 'mq').data['broker.conf'])
    assert.match(config, /^objectStoreBucket=b$.*^objectStorePathStyle=true$/ms)
    for (const pod of [find('StatefulSet', 'mq').spec.template, find('Pod', 'mq-maintenance')]) {
      assert.equal(pod.spec.serviceAccountName, 'a')
      assert.deepEqual(pod.spec.containers[0].envFrom, [{ secretRef: { name: 's3' } }])
    }
  })

  test('rejects unknown and contradictory values', () => {
    for (const [values, reason] of [
      [{ replica: 3 }, /replica/],
      [{ brokerGroups: { 'broker-a': { replicas: 2 } } }, /replicas/],
      [{ brokerGroups: { 'broker-a': { replicas: 1, witness: true } } }, /one copy/],
      [{ brokerGroups: { 'broker-a': null } }, /at least one/],
      [{ brokerGroups: { namesrv: { replicas: 3 } } }, /collides/],
      [{ brokerGroups: { relay: {} }, relay: { enabled: true } }, /collides/],
      [{ broker: { settings: { storePathRootDir: '/x' } } }, /storePathRootDir/],
      [{ broker: { settings: { deleteWhen: '04\\' } } }, /deleteWhen/],
      [{ broker: { settings: { deleteWhen: '04\rdeleteWhen=05' } } }, /deleteWhen/],
      [{ users: { admin: {} } }, /admin/],
      [{ users: { shop: {} }, auth: { enabled: false } }, /need auth.enabled/],
      [{ existingSecret: 'own', broker: { settings: { deleteWhen: '05' } } }, /no effect/],
      [{ external: { enabled: true } }, /externalHost/],
      [{ backup: { schedule: '0 3 * * *' } }, /needs backup.claim/],
      [{ maintenance: 'mq-3' }, /no broker pod/],
    ]) {
      assert.throws(() => render(values), reason)
    }
  })
})
