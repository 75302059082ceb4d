/** The pages of users, producers and settings, in a cluster of two broker groups with users. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { jsonBody, RequestCode } from '@ringledger/protocol'
import type { Page } from 'playwright-core'
import { Admin } from '../../packages/mqadmin/src/client/admin.ts'
import { sendTo } from '../../packages/mqadmin/src/queries/send.ts'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { leaderOf } from '../harness/name-server.ts'
import { missingTools } from '../support/external-tools.ts'
import { type RunningConsole, startConsole } from './browser.ts'

const ADMIN = { accessKey: 'admin', secretKey: 'hush-admin' }
const SHOP = { accessKey: 'shop', secretKey: 'hush-shop' }
const settings = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: '{"accessKey":"node","secretKey":"hush-node"}',
}

let cluster: Cluster
let running: RunningConsole
let page: Page
let second: string

function clientOf(context, credentials) {
  const nameServers = { addresses: [cluster.nameServer], source: 'option' }
  const client = new Admin(nameServers, { credentials, timeoutMs: 120_000 })
  context.after(() => client.close())
  return client
}

const rowOf = (text) => page.getByRole('row').filter({ hasText: text })
const field = (label) => page.getByRole('dialog').getByLabel(label)
const press = (parent, name) => parent.getByRole('button', { name }).click()

async function confirm(name) {
  await press(page.getByRole('dialog'), name)
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

describe('the console with users', { skip: missingTools('chromium') }, () => {
  before(async () => {
    cluster = await Cluster.start({ nodes: 1, together: ['Second'], settings })
    second = await eventually(() => leaderOf(cluster.nameServer, 'Second'), { what: 'Second' })
    await cluster.createTopic('orders', 1, ADMIN)
    running = await startConsole(cluster.nameServer)
    page = await running.browser.newPage()
    await page.goto(`${running.url}/#/users`)
    await page.getByLabel('Access key').fill(ADMIN.accessKey)
    await page.getByLabel('Secret key').fill(ADMIN.secretKey)
    await press(page.getByRole('main'), 'Sign in')
  })

  after(async () => {
    await running?.close()
    await cluster?.stop()
  })

  test('each change of a user or its ACL takes effect', async (context) => {
    const shop = clientOf(context, SHOP)
    const leader = { broker: cluster.name, address: cluster.addressOf('n0') }
    const message = { topic: 'orders', queueId: 0, bornTimestampMs: 1, flag: 0 }
    const send = () =>
      sendTo(shop, leader, { ...message, properties: new Map(), body: Buffer.from('x') })
    await press(page, 'New user')
    await field('Name').fill(SHOP.accessKey)
    await field('Secret key').fill(SHOP.secretKey)
    await confirm('Create')
    await assert.rejects(send, /no matched policies/)

    await press(page, 'New ACL entry')
    await field('Resources').fill('Topic:orders，Group:billing*')
    for (const action of ['Pub', 'Sub']) await field(action).check()
    await field('Source addresses').fill('nowhere')
    await field('Decision').selectOption('deny')
    await press(page.getByRole('dialog'), 'Create')
    // The decision and the actions must survive the error.
    await page.getByRole('dialog').getByRole('alert').waitFor()
    await field('Source addresses').fill('')
    await confirm('Create')
    await assert.rejects(send, /the decision is deny/)

    await press(rowOf('Topic:orders'), 'Change')
    assert.equal(await page.getByRole('checkbox', { checked: true }).count(), 2)
    await field('Decision').selectOption('allow')
    await confirm('Change')
    await send()
    await press(rowOf('Group:billing*'), 'Delete')
    await confirm('Delete')
    await rowOf('Group:billing*').waitFor({ state: 'detached' })
    await send()

    await press(rowOf('normal user'), 'Change')
    await field('Status').selectOption('disabled')
    await confirm('Change')
    await assert.rejects(send, /is disabled/)
    await press(rowOf('normal user'), 'Delete')
    await confirm('Delete')
    await assert.rejects(send, /is not found/)
  })

  test('an entry that one broker group lacks is marked, and one of a default policy is deleted', async (context) => {
    const entries = [{ resource: 'Topic:*', actions: ['Sub'], decision: 'Allow' }]
    await clientOf(context, ADMIN).invokeBroker(second, {
      code: RequestCode.AUTH_CREATE_ACL,
      ext: { subject: 'User:node' },
      body: jsonBody({ policies: [{ policyType: 'Default', entries }] }),
    })
    await page.reload()
    await press(rowOf(/default policy.*only on Second/), 'Delete')
    await confirm('Delete')
    await page.getByText('There is no ACL entry.').waitFor()
  })

  test('a change does not revive an entry that was deleted meanwhile', async (context) => {
    const client = clientOf(context, ADMIN)
    const ext = { subject: 'User:node' }
    const entries = [{ resource: 'Topic:gone', actions: ['Sub'], decision: 'Allow' }]
    const grant = {
      code: RequestCode.AUTH_CREATE_ACL,
      ext,
      body: jsonBody({ policies: [{ entries }] }),
    }
    await client.invokeBroker(second, grant)
    await page.reload()
    await press(rowOf('Topic:gone'), 'Change')
    await client.invokeBroker(second, { code: RequestCode.AUTH_DELETE_ACL, ext })
    await press(page.getByRole('dialog'), 'Change')
    await page.getByRole('dialog').getByText('no longer exists').waitFor()
    await confirm('Cancel')
    const change = { ...grant, ext: { ...ext, mustExist: true } }
    await assert.rejects(client.invokeBroker(second, change), /does not exist/)
  })

  test('ACLs are called unenforced only if no setting enforces them', async () => {
    const warning = page.getByText('does not enforce ACLs')
    for (const aclEnable of ['false', 'true']) {
      const json = { [second]: { authorizationEnabled: 'false', aclEnable } }
      await page.route(/getBrokerConfig/, (route) => route.fulfill({ json }), { times: 1 })
      await Promise.all([page.waitForResponse(/getBrokerConfig/), page.reload()])
      await page.getByText('There is no ACL entry.').waitFor()
      await warning.waitFor({ state: aclEnable === 'true' ? 'detached' : 'visible' })
    }
  })

  test('the dialog says that deleting an initial user does not last', async () => {
    await press(rowOf(/^admin/), 'Delete')
    await page.getByRole('dialog').getByText('is created again after a restart').waitFor()
    await confirm('Cancel')
  })

  test('a producer has one row for all broker groups', async (context) => {
    const client = clientOf(context, ADMIN)
    const body = jsonBody({ clientID: 'web@1', producerDataSet: [{ groupName: 'checkout' }] })
    for (const address of [cluster.addressOf('n0'), second]) {
      await client.invokeBroker(address, { code: RequestCode.HEART_BEAT, body })
    }
    await page.getByRole('link', { name: 'Producers' }).click()
    await rowOf(/checkout.*web@1.*Second, TestGroup/).waitFor()
  })

  test('the settings show differences, and no secret', async () => {
    await page.getByRole('link', { name: 'Settings' }).click()
    await rowOf('initAuthenticationUser').getByText('******').waitFor()
    assert.doesNotMatch(await page.content(), /hush/)
    await page.getByLabel('only differences').check()
    await rowOf('initAuthenticationUser').waitFor({ state: 'detached' })
    await rowOf(/^listenPort\d+ Second\d+ TestGroup$/).waitFor()
  })
})
