import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readOldAcl } from '../../queries/old-acl.ts'

/** As RocketMQ 4 ships it. */
const SHIPPED = `
globalWhiteRemoteAddresses:
  - 10.10.103.*
  - 192.168.0.*

accounts:
  - accessKey: RocketMQ
    secretKey: 12345678
    whiteRemoteAddress:
    admin: false
    defaultTopicPerm: DENY
    defaultGroupPerm: SUB
    topicPerms:
      - topicA=DENY
      - topicB=PUB|SUB
    groupPerms:
      # the group should convert to retry topic
      - groupC=SUB

  - accessKey: "rocketmq2"
    secretKey: '1#2'
    whiteRemoteAddress: 192.168.1.*
    # if it is admin, it could access all resources
    admin: true
`

function withFiles(files: Record<string, string>, use: (directory: string) => void): void {
  const directory = mkdtempSync(join(tmpdir(), 'acl-'))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text)
  try {
    use(directory)
  } finally {
    rmSync(directory, { recursive: true })
  }
}

const allow = (policyType: string, resource: string, ...actions: string[]) => ({
  policyType,
  resource,
  actions,
  decision: 'Allow',
})

test("RocketMQ 4's own file is read as it was meant", () => {
  withFiles({ 'plain_acl.yml': SHIPPED }, (directory) => {
    const { accounts, openTo } = readOldAcl(join(directory, 'plain_acl.yml'))
    assert.deepEqual(openTo, ['10.10.103.*', '192.168.0.*'])
    const [first, second] = accounts
    assert.deepEqual(first, {
      accessKey: 'RocketMQ',
      secretKey: '12345678',
      isAdmin: false,
      openTo: [],
      rights: [
        { policyType: 'Custom', resource: 'Topic:topicA', actions: ['All'], decision: 'Deny' },
        allow('Custom', 'Topic:topicB', 'Pub', 'Sub'),
        allow('Custom', 'Group:groupC', 'Sub'),
        { policyType: 'Default', resource: 'Topic:*', actions: ['All'], decision: 'Deny' },
        allow('Default', 'Group:*', 'Sub'),
        allow('Default', 'Topic:RMQ_SYS_TRACE_TOPIC', 'Pub'),
      ],
    })
    const { accessKey, secretKey, isAdmin, openTo: own } = second!
    assert.deepEqual(
      [accessKey, secretKey, isAdmin, own],
      ['rocketmq2', '1#2', true, ['192.168.1.*']],
    )
  })
})

test('files of a directory are joined, and what cannot be understood is rejected', () => {
  const account = (name: string) => `accounts:\n- accessKey: ${name}\n  secretKey: s\n`
  withFiles({ 'a.yml': account('a'), 'b.yaml': account('b'), notes: 'x' }, (directory) => {
    assert.deepEqual(
      readOldAcl(directory).accounts.map(({ accessKey }) => accessKey),
      ['a', 'b'],
    )
  })
  for (const [text, reason] of [
    ['accounts: \n  - accessKey: a\n', /needs accessKey and secretKey/],
    [`${account('a')}  topicPerms:\n  - T=ANY\n`, /acl.yml:5: "ANY" of T is not DENY/],
    [`${account('a')}  topicPerms:\n  - T\n`, /acl.yml:5: "T" is not name=permission/],
    [`${account('a')}  topicPerms:\n  - T*=PUB\n`, /acl.yml:2: "T\*" of a .* no wildcards/],
    [`${account('a')}  topicPerms:\n  - T,U=DENY\n`, /unexpected ","/],
    ['accounts\n', /acl.yml:1: expected "accounts:"/],
  ] as const) {
    withFiles({ 'acl.yml': text }, (directory) => {
      assert.throws(() => readOldAcl(join(directory, 'acl.yml')), reason)
    })
  }
})
