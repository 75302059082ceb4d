/** What operators do to a deployment while applications use it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { commandsOf } from '../deploy/page.ts'
import { releasedCheckout } from '../harness/released.ts'
import { ROOT } from '../support/run-command.ts'
import type { Resource } from './api.ts'
import type { Release } from './release.ts'

export interface Scenario {
  /** Sets up a cluster of its own. Otherwise the scenario continues on the chart's release. */
  readonly install?: (release: Release) => Promise<void>
  readonly run: (release: Release) => Promise<void>
  /** Applications must not notice it. */
  readonly isSeamless?: boolean
}

const BROKERS = 'pods -l app=ringledger'
const SERVERS = "pods -l 'app in (ringledger, ringledger-namesrv)'"
const CERTIFICATES = `for name in tls peers; do
  new='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
  openssl req -x509 $new -subj /CN=$name-ca -keyout ca.key -out $name-ca.crt
  openssl req $new -subj /CN=$name -keyout tls.key |
    openssl x509 -req -CA $name-ca.crt -CAkey ca.key -out tls.crt
  kubectl create secret generic $name \\
    --from-file=tls.crt --from-file=tls.key --from-file=ca.crt=$name-ca.crt
done`
const BACKUP_CLAIM = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'backups' },
  spec: { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } },
}

export async function installChart(release: Release): Promise<void> {
  release.setValuesOf('Install')
  await release.follow('Install')
  await release.startTraffic()
}

/** Every pod of `selection` is replaced during `action`. */
async function replacing(release: Release, selection: string, action: () => Promise<unknown>) {
  const before = await release.uids(selection)
  await action()
  await release.settled()
  const after = await release.uids(selection)
  assert.deepEqual(Object.keys(after), Object.keys(before))
  for (const name of Object.keys(before)) assert.notEqual(after[name], before[name], name)
}

async function rollingUpdate(release: Release): Promise<void> {
  const passwords = async () => {
    const { items } = await release.cluster.get(
      'secret ringledger-credentials ringledger-user-shop',
    )
    return items.map(({ data }: Resource) => data)
  }
  const before = await passwords()
  const hours = (release.values.broker.settings.fileReservedTime ?? 72) + 1
  release.set({
    broker: { settings: { fileReservedTime: hours } },
    nameServer: { podAnnotations: { update: `${hours}` } },
  })
  await replacing(release, SERVERS, () => release.follow('Updates'))
  assert.deepEqual(await passwords(), before)
  const config = await release.admin('mqadmin getBrokerConfig -c DefaultCluster')
  assert.match(config, new RegExp(`fileReservedTime\\W+${hours}\\b`))
}

async function evictions(release: Release): Promise<void> {
  const { cluster } = release
  const evict = (name: string, query = ''): string => {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }
    const path = `/api/v1/namespaces/mq/pods/${name}/eviction${query}`
    return `kubectl create --raw '${path}' -f - <<<'${JSON.stringify(eviction)}'`
  }
  await replacing(release, SERVERS, async () => {
    for (const [name, uid] of Object.entries(await release.uids(SERVERS))) {
      // Like `kubectl drain`, it repeats the request until the budget allows it.
      await cluster.until(`the eviction of ${name}`, () => cluster.sh(evict(name)))
      const sibling = name.replace(/\d$/, (at) => (at === '0' ? '1' : '0'))
      const { stderr } = await cluster.try(evict(sibling, '?dryRun=All'))
      assert.match(stderr, /disruption budget/, `${sibling} could follow ${name} at once`)
      await cluster.until(`a new ${name}`, async () => {
        return (await cluster.get(`pod ${name}`)).metadata.uid !== uid || undefined
      })
    }
  })
}

/** The first pod of the update returns without its volume, and the next must wait for it. */
async function lostVolume(release: Release): Promise<void> {
  const claim = 'data-ringledger-2'
  const before = (await release.uids('pvc'))[claim]
  await release.cluster.sh(`kubectl delete pvc ${claim} --wait=false`)
  await rollingUpdate(release)
  assert.notEqual((await release.uids('pvc'))[claim], before)
}

async function brokerGroup(release: Release): Promise<void> {
  const before = await release.uids(SERVERS)
  release.setValuesOf('Adding a broker group')
  await release.follow('Adding a broker group')
  await release.cluster.until('sends to broker-b', async () => {
    return release.traffic.sent.find(({ queue }) => String(queue).startsWith('broker-b/'))
  })
  await release.cluster.sh('helm test ringledger')
  assert.deepEqual(await release.uids(SERVERS), before)
}

async function membersOf(release: Release): Promise<number | undefined> {
  const text = await release.admin('mqadmin doctor --wait 240 >&2 && mqadmin clusterList')
  return text.match(/broker-a +\d/g)?.length
}

async function replicas(release: Release): Promise<void> {
  const heading = 'Changing the number of replicas'
  const three = release.values
  release.setValuesOf(heading)
  await assert.rejects(release.follow('Updates'), /confirmReplicas=5/)
  await release.follow(heading, 0)
  await release.settled()
  assert.equal(await membersOf(release), 5)
  release.values = three
  await release.follow(heading, 1)
  await release.settled()
  assert.equal(await membersOf(release), 3)
}

async function witness(release: Release): Promise<void> {
  const heading = 'A witness'
  release.setValuesOf(heading)
  await release.follow(heading)
  await replacing(release, "pods -l 'app in (ringledger, ringledger-witness)'", async () => {
    await release.follow('Updates')
  })
  assert.equal(await membersOf(release), 2)
  assert.match(await release.admin('mqadmin clusterList'), /n9 .* voting .* 2$/m)
  await lostMajority(release, 'ringledger-witness-0')
}

/** What was acknowledged from `first` on and until the end of `action` may be lost. */
async function givingUp(release: Release, first: number, action: () => Promise<unknown>) {
  await replacing(release, BROKERS, action)
  await release.admin('mqadmin doctor --wait 240')
  release.traffic.giveUp(release.traffic.sent.slice(first))
}

async function restore(release: Release): Promise<void> {
  const { cluster, traffic } = release
  await cluster.sh(`kubectl create -f - <<<'${JSON.stringify(BACKUP_CLAIM)}'`)
  release.setValuesOf('Backup')
  release.set({ backup: { keep: 1, schedule: '0 0 29 2 *' } })
  await release.follow('Updates')
  await release.follow('Backup')
  await cluster.sh('kubectl delete job backup-now')
  const first = traffic.sent.length
  await traffic.verify()
  await release.follow('Backup')
  const kept = await cluster.sh('ls -d $HOME/volumes/backups-*/broker-a/*')
  assert.equal(kept.trim().split('\n').length, 1)
  await release.admin('mqadmin updateTopic -c DefaultCluster -t after-backup')
  await givingUp(release, first, () => release.follow('Restore'))
  assert.doesNotMatch(await release.admin('mqadmin topicList'), /after-backup/)
}

async function lostMajority(release: Release, third = 'ringledger-2'): Promise<void> {
  const first = release.traffic.sent.length
  await release.traffic.verify()
  await givingUp(release, first, async () => {
    await release.cluster.sh(`kubectl delete pvc data-ringledger-0 data-${third} --wait=false
      kubectl delete pod ringledger-0 ${third}`)
    await release.follow('Lost majority')
  })
}

/** By its own manual, with its manifest and its `configure`. */
async function installLastRelease(release: Release): Promise<void> {
  const checkout = releasedCheckout()
  const page = readFileSync(join(checkout, 'docs/operate/containers.md'), 'utf8')
  const [commands = ''] = /^bin\/ringledger configure.*?(?=```)/ms.exec(page) ?? []
  await installBy(release, commands.replace(/^bin\/|deploy\//gm, `${checkout}/$&`))
}

async function upgrade(release: Release): Promise<void> {
  const apply = `kubectl apply -f ${join(ROOT, 'deploy/kubernetes/ringledger.yaml')}`
  const claims = await release.uids('pvc')
  await replacing(release, SERVERS, () => release.cluster.sh(apply))
  const pods = await release.uids(SERVERS)
  await release.follow('Taking over the plain manifest')
  await release.cluster.sh('helm test ringledger')
  assert.deepEqual([await release.uids('pvc'), await release.uids(SERVERS)], [claims, pods])
}

function installManifest(release: Release): Promise<void> {
  return installBy(release, commandsOf('containers.md', 'Kubernetes')[0] ?? '')
}

async function installBy(release: Release, commands: string): Promise<void> {
  await release.cluster.sh(commands)
  await release.settled()
  await release.admin('mqadmin doctor --wait 240; mqadmin updateTopic -c DefaultCluster -t orders')
  const secret = (await release.admin('echo $ROCKETMQ_SECRET_KEY')).trim()
  await release.startTraffic({ user: 'admin', secret })
}

async function manifestReplicas(release: Release): Promise<void> {
  const { cluster, traffic } = release
  const [grow = '', shrink = ''] = commandsOf('containers.md', 'Changing the number of replicas')
  await cluster.sh(grow)
  await release.settled()
  assert.equal(await membersOf(release), 5)
  await traffic.verify()
  const claim = 'data-ringledger-1'
  const before = (await release.uids('pvc'))[claim]
  await cluster.sh(`kubectl delete pvc ${claim} --wait=false; kubectl delete pod ringledger-1`)
  await cluster.until('a new volume', async () => {
    return ![undefined, before].includes((await release.uids('pvc'))[claim]) || undefined
  })
  await cluster.sh('kubectl wait --for=condition=Ready --timeout=300s pod/ringledger-1')
  assert.equal(await membersOf(release), 5)
  await cluster.sh(shrink)
  await release.settled()
  assert.equal(await membersOf(release), 3)
}

async function manifestRestore(release: Release): Promise<void> {
  const [backup = '', restoring = ''] = commandsOf('containers.md', 'Backup and restore')
  const first = release.traffic.sent.length
  await release.traffic.verify()
  await release.cluster.sh(backup)
  await givingUp(release, first, () => release.cluster.sh(restoring))
}

async function installExternal(release: Release): Promise<void> {
  await release.cluster.sh(CERTIFICATES)
  release.setValuesOf('Install')
  release.setValuesOf('Clients outside the cluster')
  release.set({ tls: { existingSecret: 'tls', peerSecret: 'peers' } })
  await release.follow('Install')
  const trusted = join(release.cluster.directory, 'work/tls-ca.crt')
  const tls = ['enable=true', 'test.mode.enable=false', 'client.authServer=true']
  const javaOptions = [...tls, `client.trustCertPath=${trusted}`].map((one) => `-Dtls.${one}`)
  await release.startTraffic({ where: 'outside', nameServers: '192.0.2.10:9876', javaOptions })
  await assert.rejects(release.admin('JAVA_OPT= mqadmin clusterList'))
  assert.match(
    await release.cluster.sh('cat $HOME/pods/ringledger-0/log'),
    /peer n1 connected.*TLS/,
  )
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'rolling-update': { run: rollingUpdate, isSeamless: true },
  evictions: { run: evictions, isSeamless: true },
  'lost-volume': { run: lostVolume, isSeamless: true },
  restore: { run: restore },
  'lost-majority': { run: lostMajority },
  replicas: { run: replicas },
  'broker-group': { run: brokerGroup },
  witness: { install: installChart, run: witness },
  upgrade: { install: installLastRelease, run: upgrade },
  'manifest-replicas': { install: installManifest, run: manifestReplicas },
  'manifest-restore': { install: installManifest, run: manifestRestore },
  'external-tls': { install: installExternal, run: rollingUpdate },
}
