/** Runs docs/operate/standby.md. `npm run bench -- operations standby` measures the same drills. */
import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { test } from 'node:test'
import { topicRequest } from '../harness/name-server.ts'
import { sendRequest } from '../load/load-message.ts'
import { Applications, QUEUES, USER } from './applications.ts'
import { storedBodies, survive, switchOver } from './drills.ts'
import { guide, noSiteLab, type SiteLab, withSiteLab } from './lab.ts'
import { EAST, type Site, WEST } from './sites.ts'

const skip = noSiteLab()

test('Java clients continue through a switchover and the loss of a site', { skip }, (t) =>
  withSiteLab(async (lab) => {
    const applications = new Applications(lab)
    await lab.setUp()
    await applications.provision()
    await applications.start(WEST)
    const promote = guide('After a disaster')
    const asUser = `ROCKETMQ_ACCESS_KEY=${USER.accessKey} ROCKETMQ_SECRET_KEY=${USER.secretKey}`
    await assert.rejects(lab.run(WEST.brokers[0], `${asUser} ${promote}`), /NO_PERMISSION/)
    t.diagnostic(JSON.stringify(await switchOver(lab, applications)))
    t.diagnostic(JSON.stringify(await survive(lab, applications, EAST, 'cut-off')))
  }),
)

test(
  'a running cluster with a witness gains a standby site, moves there and loses it',
  { skip },
  () =>
    withSiteLab(async (lab) => {
      const [host] = EAST.brokers
      const options = `--witness n2 --load-balancer ${EAST.balancer} --dir /root/sites/east`
      await lab.run(host, `ringledger configure ${EAST.brokers.join(' ')} ${options}`)
      lab.install(EAST)
      await lab.start(EAST)
      await lab.askLeaders(EAST, [
        topicRequest('orders', QUEUES, ''),
        sendRequest('orders', 0, Buffer.from('old')),
      ])
      const output = await lab.run(host, `${guide('A running cluster').trim()} --witness n5`)
      lab.install(WEST)
      await lab.start(WEST)
      for (const one of EAST.brokers) {
        appendFileSync(lab.path(one, 'etc/broker.conf'), output.match(/^\w+=.*\n/gm).join(''))
        await lab.run(one, 'systemctl restart ringledger-broker')
      }
      await lab.leaders(EAST)
      await lab.run(WEST.brokers[0], guide('Starting replication'))
      await assertMembers(lab, EAST, 'n0 n1 n2 (n3) (n4)')
      await lab.run(host, guide('Planned switchover'))
      await assertMembers(lab, WEST, '(n0) (n1) n3 n4 n5')

      // The witness still has its old store, and one data replica misses the promotion.
      const late = EAST.brokers[1]
      await lab.brokerAt(late).end('SIGKILL')
      lab.signal(WEST, 'SIGKILL')
      await lab.run(host, 'mqadmin site promote --to main --force')
      await assertMembers(lab, EAST, 'n0')
      await lab.run(late, 'systemctl start ringledger-broker')
      await lab.fenced(late)
      await lab.run(late, guide('The old site as the standby') + guide('Starting replication'))
      await lab.run(host, 'mqadmin site switchover --to main')
      await assertMembers(lab, EAST, 'n0 n1 n2')
      assert.deepEqual(await storedBodies(lab, EAST, ['orders']), new Set(['old']))
    }),
)

async function assertMembers(lab: SiteLab, site: Site, members: string): Promise<void> {
  const [leader] = await lab.leaders(site)
  assert.equal(await lab.membersAt(leader), members)
}
